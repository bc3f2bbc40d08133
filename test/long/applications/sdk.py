"""openstacksdk against each service. Updates matter most: the SDK repeats ids in bodies and parses every response."""
import os, pathlib, unittest, urllib.parse

import openstack, requests

cloud = openstack.connect(cloud="envvars")


class Sdk(unittest.TestCase):
    def create(self, service, kind, *parents, change=None, **attributes):
        """Creates a resource, updates it with `change`, reads it back, and deletes it after the test."""
        resource = getattr(service, f"create_{kind}")(*parents, **attributes)
        self.addCleanup(getattr(service, f"delete_{kind}"), *parents, resource.id, ignore_missing=False)
        if change:
            with self.subTest(kind):
                getattr(service, f"update_{kind}")(*parents, resource, **change)
                stored = getattr(service, f"get_{kind}")(*parents, resource.id)
                self.assertEqual({name: stored[name] for name in change}, change)
        return resource

    def test_large_object_temporary_url_and_form(self):
        swift, data = cloud.object_store, os.urandom(3_000_000)
        pathlib.Path("large").write_bytes(data)
        swift.create_container("sdk")
        swift.create_object("sdk", "large", filename="large", segment_size=1_100_000)
        swift.set_container_temp_url_key("sdk", "key")
        base = swift.get_endpoint()
        path = swift.generate_temp_url(f"{urllib.parse.urlsplit(base).path}/sdk/large", 600, "GET", temp_url_key="key")
        self.assertTrue(requests.get(urllib.parse.urljoin(base, path)).content == data)
        expires, signature = swift.generate_form_signature("sdk", "form-", "", 100, 1, 600, temp_url_key="key")
        form = dict(redirect="", max_file_size=100, max_file_count=1, expires=expires, signature=signature)
        requests.post(f"{base}/sdk/form-", data=form, files={"file": ("a", b"posted")}).raise_for_status()
        self.assertEqual(swift.download_object("form-a", "sdk"), b"posted")

    def test_identity(self):
        keystone, change = cloud.identity, {"description": "changed"}
        rules = lambda claim: [{"local": [{"user": {"name": "{0}"}}], "remote": [{"type": claim}]}]
        for kind in ("user", "group", "role"):
            self.create(keystone, kind, name="sdk", change=change)
        self.create(keystone, "domain", name="sdk", change={"is_enabled": False})
        self.create(keystone, "region", id="sdk", change=change)
        project = self.create(keystone, "project", name="sdk", change=change)
        service = self.create(keystone, "service", type="sdk", change=change)
        limit = dict(service_id=service.id, resource_name="cores", change=change)
        self.create(keystone, "registered_limit", default_limit=1, **limit)
        self.create(keystone, "limit", project_id=project.id, resource_limit=2, **limit)
        self.create(keystone, "mapping", id="sdk", rules=rules("sub"), change={"rules": rules("email")})
        self.create(keystone, "identity_provider", id="sdk", change=change)
        self.create(keystone, "federation_protocol", "sdk", id="openid", mapping_id="sdk")
        self.create(keystone, "application_credential", cloud.current_user_id, name="sdk")

    def test_network(self):
        neutron, change = cloud.network, {"description": "changed"}
        network = self.create(neutron, "network", change=change)
        subnet = self.create(neutron, "subnet", network_id=network.id, ip_version=4, cidr="10.8.0.0/24", change=change)
        port = self.create(neutron, "port", network_id=network.id, change=change)
        for kind in ("security_group", "qos_policy", "address_group"):
            self.create(neutron, kind, name="sdk", change=change)
        self.create(neutron, "subnet_pool", name="sdk", prefixes=["10.9.0.0/16"], change=change)
        self.create(neutron, "trunk", port_id=port.id, change=change)
        public = neutron.find_network("public").id
        router = self.create(neutron, "router", external_gateway_info={"network_id": public}, change=change)
        neutron.add_interface_to_router(router, subnet.id)
        self.addCleanup(neutron.remove_interface_from_router, router, subnet.id)
        address = self.create(neutron, "ip", floating_network_id=public, change=change)
        ports = dict(internal_port=22, external_port=2222, internal_port_range=None, external_port_range=None)
        forwarding = dict(protocol="tcp", internal_port_id=port.id, **ports)
        neutron.post(f"/floatingips/{address.id}/port_forwardings", json={"port_forwarding": forwarding}).raise_for_status()
        [created] = neutron.floating_ip_port_forwardings(address)
        neutron.delete_floating_ip_port_forwarding(address, created)

    def test_secrets(self):
        barbican = cloud.key_manager
        secret = barbican.create_secret(name="sdk", payload="hidden", payload_content_type="text/plain")
        self.assertEqual(barbican.get_secret(secret.secret_id).payload, "hidden")
        barbican.delete_secret(secret.secret_id, ignore_missing=False)

    def test_image_server_and_volume(self):
        pathlib.Path("disk").write_bytes(os.urandom(1 << 20))
        image = cloud.create_image("sdk", filename="disk", disk_format="raw", container_format="bare", wait=True)
        network = self.create(cloud.network, "network")
        self.create(cloud.network, "subnet", network_id=network.id, ip_version=4, cidr="10.7.0.0/24")
        server = cloud.create_server("sdk", image=image, flavor="m1.tiny", network=network.id, auto_ip=False, wait=True)
        volume = cloud.create_volume(1, name="sdk")
        cloud.attach_volume(server, volume)
        self.assertEqual(cloud.get_volume(volume.id).status, "in-use")
        cloud.detach_volume(server, volume)
        self.assertTrue(cloud.delete_server(server.id, wait=True) and cloud.delete_volume(volume.id) and cloud.delete_image(image.id))

    def test_stack_update(self):
        template = os.path.join(os.path.dirname(__file__), "stack.yaml")
        cloud.create_stack("sdk", template_file=template, wait=True, word="one")
        stack = cloud.update_stack("sdk", template_file=template, wait=True, word="two")
        self.assertEqual(stack.outputs[0]["output_value"], "two")
        self.assertTrue(cloud.delete_stack("sdk", wait=True))


unittest.main(warnings="ignore")
