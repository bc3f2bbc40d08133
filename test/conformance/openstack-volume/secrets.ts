/** `openstack secret …` and `openstack acl …`, including the keys of encrypted volumes. */
import * as fs from 'node:fs';
import { expect, it } from 'vitest';
import { runOk } from '../../support/cloud.ts';
import { column } from '../../support/openstack-client.ts';
import { VolumeApi } from '../../support/volume-api.ts';
import type { GetClients } from './clients.ts';

export function secretVerbs(of: GetClients): void {
  it('secret store, get, update, list, delete', async () => {
    const { admin, cloud } = of();
    const from = `${cloud.data}/secret.b64`;
    const to = `${cloud.data}/secret.bin`;
    fs.writeFileSync(from, Buffer.from([0, 1, 255]).toString('base64'));
    const store = async (options: string): Promise<string> =>
      (await admin.json(`secret store ${options}`))['Secret href'];
    const typed = '--payload-content-type text/plain --secret-type passphrase';
    const password = await store(
      `--name pw --payload hunter2 ${typed} --expiration 2099-01-01T00:00:00`,
    );
    const bytes = await store(
      `--name bytes --file ${from} --payload-content-type application/octet-stream --payload-content-encoding base64`,
    );
    const later = await store('--name later --algorithm aes --bit-length 128 --mode ctr');

    const shown = await admin.json(`secret get ${password}`);
    expect(shown).toMatchObject({ 'Secret type': 'passphrase', Status: 'ACTIVE' });
    for (const option of ['--payload', '--decrypt'])
      expect(await admin.json(`secret get ${password} ${option}`)).toEqual({ Payload: 'hunter2' });
    const type = '--payload_content_type application/octet-stream';
    await admin.ok(`secret get ${bytes} --file ${to} ${type}`);
    expect([...fs.readFileSync(to)]).toEqual([0, 1, 255]);
    await admin.ok(`secret update ${later} afterwards`);
    expect(await admin.json(`secret get ${later} --payload`)).toEqual({ Payload: 'afterwards' });
    expect(await admin.refused(`secret update ${later} twice`)).toContain('Conflict');

    const names = async (by: string) => column(await admin.json(`secret list ${by}`), 'Name');
    expect(await names('--name pw --secret-type passphrase')).toEqual(['pw']);
    expect(await names('--algorithm aes --bit-length 128 --mode ctr')).toEqual(['later']);
    expect(await names('--limit 1 --offset 1')).toEqual(['bytes']);
    for (const ref of [password, bytes, later]) await admin.ok(`secret delete ${ref}`);
    expect(await names('')).toEqual([]);
  });

  it('secret order and secret container', async () => {
    const { admin, cloud } = of();
    const order = async (options: string): Promise<string> =>
      (await admin.json(`secret order create ${options}`))['Order href'];
    const key = await order(
      'key --name k --algorithm aes --bit-length 256 --mode cbc --payload-content-type application/octet-stream --expiration 2099-01-01T00:00:00',
    );
    const pair = await order('asymmetric --name pair --algorithm rsa --bit-length 1024');
    const created = await admin.until(`secret order get ${key}`, { Status: 'ACTIVE' });
    const both = await admin.until(`secret order get ${pair}`, { Status: 'ACTIVE' });
    expect(await admin.json('secret order list --limit 1 --offset 1')).toHaveLength(1);
    const file = `${cloud.data}/request.pem`;
    fs.writeFileSync(file, 'a request');
    const request = `--request-type custom --subject-dn CN=x --ca-id a --profile p --request-file ${file}`;
    const certificate = `secret order create certificate ${request} --source-container-ref`;
    const refused = await admin.refused(`${certificate} ${both['Container href']}`);
    expect(refused).toContain('not implemented');
    // Upstream has also removed these.
    expect(await admin.refused('ca list --limit 1 --offset 0 --name x')).toContain('Not Found');
    const caUrl = key.replace('/orders/', '/cas/');
    expect(await admin.refused(`ca get ${caUrl}`)).toContain('Not Found');

    const member = `--secret key=${created['Secret href']}`;
    const create = `secret container create --name box --type generic ${member}`;
    const { 'Container href': box } = await admin.json(create);
    const shown = await admin.json(`secret container get ${box}`);
    expect(shown.Secrets).toBe(`key=${created['Secret href']}`);
    const list = 'secret container list --limit 5 --offset 0';
    expect(column(await admin.json(`${list} --type rsa`), 'Name')).toEqual(['pair']);
    expect(column(await admin.json(`${list} --name box`), 'Type')).toEqual(['generic']);
    for (const ref of [box, both['Container href']])
      await admin.ok(`secret container delete ${ref}`);
    for (const ref of [key, pair]) await admin.ok(`secret order delete ${ref}`);
    expect(await admin.run('secret order list')).toMatchObject({ code: 0 });
    for (const ref of column(await admin.json('secret list'), 'Secret href'))
      await admin.ok(`secret delete ${ref}`);
  });

  it('acl grants read access to other projects, and can deny the owning project', async () => {
    const { admin, member } = of();
    const store = 'secret store --name shared --payload hunter2';
    const { 'Secret href': ref } = await admin.json(store);
    const read = `secret get ${ref} --payload`;
    expect(await member.refused(read)).toContain('Not Found');
    const { id: ann } = await admin.json('user show ann');
    const [set] = await admin.json(
      `acl submit ${ref} --user ${ann} --no-project-access --operation-type read`,
    );
    expect(set).toMatchObject({ 'Project Access': false, Users: [ann] });
    expect(await member.json(read)).toEqual({ Payload: 'hunter2' });
    const just = '--operation-type read --project-access';
    await admin.ok(`acl user remove ${ref} --user ${ann} ${just}`);
    expect(await member.refused(read)).toContain('Not Found');
    await admin.ok(`acl user add ${ref} --user ${ann} ${just}`);
    expect(await member.json(read)).toEqual({ Payload: 'hunter2' });
    await admin.ok(`acl user add ${ref} --no-project-access`);
    await admin.ok(`acl user remove ${ref} --user nobody --no-project-access`);
    await admin.ok(`acl submit ${ref} --user ${ann} --project-access`);
    expect(await admin.json(`acl get ${ref}`)).toMatchObject([{ 'Project Access': true }]);
    await admin.ok(`acl delete ${ref}`);
    expect(await member.refused(read)).toContain('Not Found');
    await admin.ok(`secret delete ${ref}`);
  });

  it('an encrypted volume’s key is a secret that is deleted with its last user', async () => {
    const { admin } = of();
    const cipher = '--encryption-provider luks --encryption-cipher aes-xts-plain64';
    await admin.ok(`volume type create sealed ${cipher} --encryption-key-size 256`);
    await admin.ok('volume create safe --size 1 --type sealed');
    const safe = await admin.until('volume show safe', { status: 'available', encrypted: true });
    const keys = () => admin.json('secret list --algorithm aes --mode xts --bit-length 256');
    expect(await keys()).toMatchObject([{ Name: `volume-${safe.id}` }]);
    await admin.ok('volume backup create safe --name b');
    await admin.until('volume backup show b', { status: 'available' });
    await admin.ok('volume delete safe');
    await admin.untilDeleted('volume show safe');
    expect(await keys()).toHaveLength(1);
    await admin.ok('volume backup delete b');
    await admin.untilDeleted('volume backup show b');
    expect(await keys()).toEqual([]);
    await admin.ok('volume type delete sealed');
  });

  it('volume set --type encrypts existing data, and its key and the master key can be rotated', async () => {
    const { admin, cloud } = of();
    const api = await VolumeApi.open(cloud);
    await admin.ok('volume type create sealed --encryption-provider luks');
    await admin.ok('volume create data --size 1');
    const { id } = await admin.until('volume show data', { status: 'available' });
    const nbd = async (volume: string, script: string) => {
      const request = { volume_uuid: volume, connector: { host: 'here' } };
      const { attachment } = await api.ok('POST', '/attachments', { attachment: request });
      try {
        const connect = 'import nbd, sys; h = nbd.NBD(); h.connect_uri(sys.argv[1])';
        const { uri } = attachment.connection_info;
        await runOk('/usr/bin/python3', ['-c', `${connect}; ${script}`, uri]);
      } finally {
        await api.ok('DELETE', `/attachments/${attachment.id}`);
      }
    };
    const written = 'assert h.pread(65536, 2**29) == b"plainly!" * 8192';
    await nbd(id, 'h.pwrite(b"plainly!" * 8192, 2**29); h.flush()');
    await admin.ok('volume create clone --source data');
    const clone = await admin.until('volume show clone', { status: 'available' });

    expect(await admin.refused('volume set data --type sealed')).toContain('requires migration');
    const settled = { status: 'available', type: 'sealed', encrypted: true };
    await admin.ok('volume set data --type sealed --retype-policy on-demand');
    await admin.until('volume show data', settled);
    await nbd(id, written);
    await nbd(clone.id, written);

    const [before] = await admin.json('secret list');
    await cloud.pileus(['data-key', 'rotate', 'secrets']);
    await api.ok('POST', `/volumes/${id}/action`, { 'pileus:rotate-key': {} });
    await admin.until('volume show data', settled);
    const [after, ...more] = await admin.json('secret list');
    expect(more).toEqual([]);
    expect(after['Secret href']).not.toBe(before['Secret href']);
    await nbd(id, written);

    await admin.ok('volume set data --type __DEFAULT__ --retype-policy on-demand');
    await admin.until('volume show data', { status: 'available', encrypted: false });
    await nbd(id, written);
    expect(await admin.json('secret list')).toEqual([]);
    await admin.ok('volume delete data clone');
    await admin.emptied('volume list');
    await admin.ok('volume type delete sealed');
  });
}
