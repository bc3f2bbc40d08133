# Two sites joined by a VPN. `app` has a load balancer, and `office` a firewall.
terraform {
  required_providers {
    openstack = { source = "terraform-provider-openstack/openstack" }
  }
}

locals {
  sites = {
    app    = { cidr = "10.2.0.0/24", peer = "office" }
    office = { cidr = "10.5.0.0/24", peer = "app" }
  }
  listeners = { HTTP = 80, TCP = 81 }
}

data "openstack_networking_network_v2" "public" {
  name = "public"
}

resource "openstack_networking_network_v2" "site" {
  for_each = local.sites
  name     = "${each.key}-net"
}

resource "openstack_networking_subnet_v2" "site" {
  for_each   = local.sites
  network_id = openstack_networking_network_v2.site[each.key].id
  cidr       = each.value.cidr
  allocation_pool {
    start = cidrhost(each.value.cidr, 100)
    end   = cidrhost(each.value.cidr, 200)
  }
}

resource "openstack_networking_router_v2" "site" {
  for_each            = local.sites
  name                = "${each.key}-router"
  external_network_id = data.openstack_networking_network_v2.public.id
}

resource "openstack_networking_router_interface_v2" "site" {
  for_each  = local.sites
  router_id = openstack_networking_router_v2.site[each.key].id
  subnet_id = openstack_networking_subnet_v2.site[each.key].id
}

resource "openstack_lb_loadbalancer_v2" "web" {
  name          = "web"
  vip_subnet_id = openstack_networking_router_interface_v2.site["app"].subnet_id
  vip_address   = "10.2.0.80"
}

resource "openstack_lb_listener_v2" "web" {
  for_each        = local.listeners
  loadbalancer_id = openstack_lb_loadbalancer_v2.web.id
  protocol        = each.key
  protocol_port   = each.value
}

resource "openstack_lb_pool_v2" "web" {
  for_each    = local.listeners
  listener_id = openstack_lb_listener_v2.web[each.key].id
  protocol    = each.key
  lb_method   = "ROUND_ROBIN"
}

resource "openstack_lb_member_v2" "web" {
  for_each      = local.listeners
  pool_id       = openstack_lb_pool_v2.web[each.key].id
  address       = "10.2.0.50"
  protocol_port = each.key == "TCP" ? 8080 : 80
}

resource "openstack_lb_monitor_v2" "web" {
  for_each    = local.listeners
  pool_id     = openstack_lb_pool_v2.web[each.key].id
  type        = each.key
  delay       = 10
  timeout     = 9
  max_retries = 1
}

resource "openstack_networking_floatingip_v2" "web" {
  pool    = "public"
  port_id = openstack_lb_loadbalancer_v2.web.vip_port_id
}

resource "openstack_fw_rule_v2" "relays" {
  action           = "allow"
  protocol         = "tcp"
  destination_port = "7000:7099"
}

resource "openstack_fw_rule_v2" "own" {
  action            = "allow"
  protocol          = "any"
  source_ip_address = local.sites.office.cidr
}

resource "openstack_fw_policy_v2" "office" {
  name  = "office"
  rules = [openstack_fw_rule_v2.relays.id, openstack_fw_rule_v2.own.id]
}

resource "openstack_fw_group_v2" "office" {
  name                       = "office"
  ingress_firewall_policy_id = openstack_fw_policy_v2.office.id
  egress_firewall_policy_id  = openstack_fw_policy_v2.office.id
  ports                      = [openstack_networking_router_interface_v2.site["office"].port_id]
}

resource "openstack_vpnaas_ike_policy_v2" "sites" {
  ike_version = "v2"
}

resource "openstack_vpnaas_ipsec_policy_v2" "sites" {}

resource "openstack_vpnaas_service_v2" "site" {
  for_each       = local.sites
  router_id      = openstack_networking_router_interface_v2.site[each.key].router_id
  admin_state_up = true
}

resource "openstack_vpnaas_endpoint_group_v2" "local" {
  for_each  = local.sites
  type      = "subnet"
  endpoints = [openstack_networking_subnet_v2.site[each.key].id]
}

resource "openstack_vpnaas_endpoint_group_v2" "peer" {
  for_each  = local.sites
  type      = "cidr"
  endpoints = [local.sites[each.value.peer].cidr]
}

resource "openstack_vpnaas_site_connection_v2" "site" {
  for_each          = local.sites
  name              = "to-${each.value.peer}"
  vpnservice_id     = openstack_vpnaas_service_v2.site[each.key].id
  ikepolicy_id      = openstack_vpnaas_ike_policy_v2.sites.id
  ipsecpolicy_id    = openstack_vpnaas_ipsec_policy_v2.sites.id
  local_ep_group_id = openstack_vpnaas_endpoint_group_v2.local[each.key].id
  peer_ep_group_id  = openstack_vpnaas_endpoint_group_v2.peer[each.key].id
  peer_address      = openstack_vpnaas_service_v2.site[each.value.peer].external_v4_ip
  peer_id           = openstack_vpnaas_service_v2.site[each.value.peer].external_v4_ip
  psk               = "secret"
  admin_state_up    = true
}
