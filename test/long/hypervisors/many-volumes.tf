# A server with 20 volumes, which OpenTofu attaches ten at a time.
terraform {
  required_providers {
    openstack = { source = "terraform-provider-openstack/openstack" }
  }
}

resource "openstack_compute_instance_v2" "server" {
  name        = "database"
  image_name  = "pileus-guest"
  flavor_name = "qemu"
  network {
    name = "routed"
  }
}

resource "openstack_blockstorage_volume_v3" "data" {
  count = 20
  name  = "data-${count.index}"
  size  = 1
}

resource "openstack_compute_volume_attach_v2" "data" {
  count       = 20
  instance_id = openstack_compute_instance_v2.server.id
  volume_id   = openstack_blockstorage_volume_v3.data[count.index].id
}

output "server" {
  value = openstack_compute_instance_v2.server.id
}
