"""Every method of openstacksdk's `openstack.block_storage.v3` proxy on a running cloud.

An untested method of the installed SDK is an error. The environment selects the cloud.
"""
import openstack
from openstack import exceptions, proxy
from openstack.block_storage.v3 import _proxy

NOWHERE = '9f0b7a64-2a52-4a0e-9b3e-7f2f0d9f4c11'

connection = openstack.connect()


class Noted:
    """The proxy, and which of its methods were called."""

    def __init__(self, real):
        self.real = real
        self.called = set()

    def __getattr__(self, name):
        self.called.add(name)
        return getattr(self.real, name)


api = Noted(connection.block_storage)


def refused(call, *args, **kwargs):
    try:
        answer = call(*args, **kwargs)
    except (exceptions.SDKException, AttributeError) as error:
        return str(error)
    raise AssertionError(f'{call.__name__} was not refused: {answer}')


def made(resource, wait=60):
    # Refresh first, because the SDK trusts the last status that it received.
    now = resource.fetch(api.real)
    return api.wait_for_status(now, interval=0.2, wait=wait)


def gone(resource):
    api.wait_for_delete(resource, interval=0.2, wait=60)


def names(rows):
    return sorted(row.name for row in rows)


def volumes():
    one = made(api.create_volume(name='one', size=1, metadata={'a': '1'}))
    api.set_volume_metadata(one, b='2')
    assert api.get_volume_metadata(one).metadata == {'a': '1', 'b': '2'}
    api.delete_volume_metadata(one, ['a'])
    assert api.get_volume(one).metadata == {'b': '2'}
    api.set_volume_bootable_status(one, True)
    api.set_volume_readonly(one, True)
    assert api.get_volume(one).is_bootable
    api.set_volume_readonly(one, False)
    api.extend_volume(one, 2)
    made(one)
    # What is found by name has an id and a name.
    assert api.get_volume(api.find_volume('one').id).size == 2
    assert names(api.volumes()) == ['one'] == names(api.volumes(details=False, name='one'))
    api.reset_volume_status(one, 'error', 'detached', None)
    assert api.get_volume(one).status == 'error'
    api.reset_volume_status(one, 'available', 'detached', None)
    assert 'No available service' in refused(api.migrate_volume, one, host='there@pileus#pileus')
    refused(api.complete_volume_migration, one, NOWHERE)
    return one


def attachments(one):
    api.reserve_volume(one)
    assert api.get_volume(one).status == 'attaching'
    api.unreserve_volume(one)
    assert api.get_volume(one).status == 'available'
    where = {'host': 'here'}
    api.reserve_volume(one)
    api.init_volume_attachment(one, where)
    api.attach_volume(one, '/dev/vdb', instance=NOWHERE)
    [attachment] = api.get_volume(one).attachments
    assert attachment['device'] == '/dev/vdb'
    api.begin_volume_detaching(one)
    assert api.get_volume(one).status == 'detaching'
    api.abort_volume_detaching(one)
    assert api.get_volume(one).status == 'in-use'
    api.terminate_volume_attachment(one, where)
    assert api.get_volume(one).status == 'in-use'
    api.detach_volume(one, attachment['attachment_id'])
    api.reserve_volume(one)
    api.attach_volume(one, '/dev/vdb', host_name='here')
    [attachment] = api.get_volume(one).attachments
    api.detach_volume(one, attachment['attachment_id'])
    assert api.get_volume(one).status == 'available'


def snapshots(one):
    shot = made(api.create_snapshot(name='s', volume_id=one.id, metadata={'a': '1'}))
    api.set_snapshot_metadata(shot, b='2')
    assert api.get_snapshot_metadata(shot).metadata == {'a': '1', 'b': '2'}
    api.delete_snapshot_metadata(shot, ['a'])
    api.update_snapshot(shot, name='t')
    assert api.get_snapshot(api.find_snapshot('t').id).metadata == {'b': '2'}
    assert names(api.snapshots()) == ['t'] == names(api.snapshots(details=False))
    api.reset_snapshot(shot, 'creating')
    api.set_snapshot_status(shot, 'available', '100%')
    assert api.get_snapshot(shot).status == 'available'
    api.revert_volume_to_snapshot(one, shot)
    made(one)
    api.delete_snapshot(shot)
    gone(shot)


def backups(one):
    backup = made(api.create_backup(volume_id=one.id, name='b', container='boxes'))
    assert api.get_backup(backup).container == 'boxes'
    assert names(api.backups()) == ['b'] == names(api.backups(details=False))
    api.reset_backup(backup, 'error')
    assert api.get_backup(api.find_backup('b').id).status == 'error'
    api.reset_backup(backup, 'available')
    api.restore_backup(backup, name='back')
    back = made(api.find_volume('back', ignore_missing=False))
    assert back.size == 2
    api.delete_volume(back)
    gone(back)
    api.delete_backup(backup)
    gone(backup)


def types(one):
    kind = api.create_type(name='kind', is_public=False)
    api.update_type(kind, description='d')
    api.update_type_extra_specs(kind, a='1', b='2')
    api.delete_type_extra_specs(kind, ['a'])
    assert api.get_type(kind).extra_specs == {'b': '2'}
    project = connection.current_project_id
    api.add_type_access(kind, project)
    assert [access['project_id'] for access in api.get_type_access(kind)] == [project]
    api.remove_type_access(kind, project)
    assert 'kind' in names(api.types(is_public=False))
    api.create_type_encryption(
        kind, provider='luks', cipher='aes-xts-plain64', key_size=256, control_location='back-end'
    )
    encryption = api.get_type_encryption(kind)
    api.update_type_encryption(encryption, key_size=512)
    assert api.get_type_encryption(kind).key_size == 512
    api.delete_type_encryption(encryption)
    api.retype_volume(one, 'kind')
    made(one)
    assert api.get_volume(one).volume_type == 'kind'
    api.retype_volume(one, '__DEFAULT__')
    made(one)
    api.delete_type(api.find_type('kind'))


def groups():
    kind = api.create_group_type(name='pair')
    api.update_group_type(kind, description='d')
    api.create_group_type_group_specs(kind, {'a': '1', 'b': '2'})
    api.update_group_type_group_specs_property(kind, 'a', '3')
    assert api.get_group_type_group_specs_property(kind, 'a') == '3'
    api.delete_group_type_group_specs_property(kind, 'b')
    assert api.fetch_group_type_group_specs(kind).group_specs == {'a': '3'}
    assert api.get_group_type(kind).description == 'd'
    assert 'pair' in names(api.group_types())
    group = api.create_group(
        name='g', group_type=api.find_group_type('pair').id, volume_types=['__DEFAULT__']
    )
    api.update_group(group, description='e')
    assert api.get_group(group.id).description == 'e'
    # This SDK's groups have no such method.
    assert 'reset_status' in refused(api.reset_group_state, group, 'error')
    assert api.find_group('g').id == group.id
    member = made(api.create_volume(name='m', size=1, group_id=group.id))
    copy = api.create_group_from_source(name='h', source_group_id=group.id, group_snapshot_id=None)
    assert names(api.groups()) == ['g', 'h'] == names(api.groups(details=False))
    for volume in api.volumes(details=True):
        made(volume)
    for each in (group, copy):
        api.delete_group(each, delete_volumes=True)
    gone(member)
    while list(api.groups()):
        pass
    api.delete_group_type(kind)


def images():
    small = made(api.create_volume(name='small', size=1))
    how = {'disk_format': 'raw', 'container_format': 'bare'}
    api.upload_volume_to_image(small, 'golden', **how)
    # One at a time.
    assert 'uploading' in refused(api.create_image, 'silver', small, True, 'bare', 'raw', True, 60)
    golden = connection.image.find_image('golden').id
    # The checksums cover every byte, which is slow on a busy machine.
    made(small, wait=300)
    assert connection.image.get_image(golden).size == 2**30
    connection.image.delete_image(golden)
    api.delete_volume(small)
    gone(small)


def service(one):
    assert [zone.name for zone in api.availability_zones()] == ['nova']
    [pool] = api.backend_pools()
    assert pool.capabilities['vendor_name'] == 'Pileus'
    assert api.get_capabilities(pool.name.split('@')[0]).vendor_name == 'Pileus'
    assert 'os-hosts' in [extension.alias for extension in api.extensions()]
    assert 'volume' in [filters.resource for filters in api.resource_filters()]
    assert api.get_limits().absolute.total_volumes_used == 1
    project = connection.current_project_id
    quota = api.get_quota_set(project, usage=True)
    assert quota.usage['volumes'] == 1
    api.update_quota_set(quota, volumes=77)
    assert api.get_quota_set(project).volumes == 77
    api.revert_quota_set(project)
    assert api.get_quota_set(project).volumes == api.get_quota_set_defaults(project).volumes
    api.unmanage_volume(one)
    gone(one)


first = volumes()
attachments(first)
snapshots(first)
backups(first)
types(first)
groups()
images()
service(first)
last = made(api.create_volume(name='last', size=1))
api.delete_volume(last, force=True)
gone(last)

own = {
    name
    for name in dir(_proxy.Proxy)
    if not name.startswith('_') and name not in dir(proxy.Proxy)
}
left = sorted(own - api.called)
assert not left, f'untested methods: {left}'
