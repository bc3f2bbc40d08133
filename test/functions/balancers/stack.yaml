heat_template_version: 2018-08-31
parameters:
  size: {type: number, default: 2}
  path: {type: string, default: /old}
resources:
  net: {type: OS::Neutron::Net}
  subnet:
    type: OS::Neutron::Subnet
    properties: {network: {get_resource: net}, cidr: 10.1.0.0/24}
  quota:
    type: OS::Octavia::Quota
    properties: {project: {get_param: OS::project_id}, pool: 7}
  profile:
    type: OS::Octavia::FlavorProfile
    properties: {flavor_data: '{"loadbalancer_topology": "SINGLE"}'}
  flavor:
    type: OS::Octavia::Flavor
    properties: {flavor_profile: {get_resource: profile}}
  balancer:
    type: OS::Octavia::LoadBalancer
    properties: {vip_subnet: {get_resource: subnet}, flavor: {get_resource: flavor}}
  listener:
    type: OS::Octavia::Listener
    properties: {loadbalancer: {get_resource: balancer}, protocol: HTTP, protocol_port: 80}
  pool:
    type: OS::Octavia::Pool
    properties: {name: web, loadbalancer: {get_resource: balancer}, protocol: HTTP, lb_algorithm: ROUND_ROBIN}
  policy:
    type: OS::Octavia::L7Policy
    properties: {listener: {get_resource: listener}, action: REDIRECT_TO_POOL, redirect_pool: {get_resource: pool}}
  rule:
    type: OS::Octavia::L7Rule
    properties: {l7policy: {get_resource: policy}, type: PATH, compare_type: EQUAL_TO, value: {get_param: path}}
  group:
    type: OS::Heat::AutoScalingGroup
    properties:
      min_size: {get_param: size}
      max_size: {get_param: size}
      resource: {type: member.yaml, properties: {pool: {get_resource: pool}, net: {get_resource: net}}}
  v1_monitor:
    type: OS::Neutron::HealthMonitor
    properties: {type: HTTP, delay: 5, timeout: 5, max_retries: 1, url_path: {get_param: path}}
  v1_pool:
    type: OS::Neutron::Pool
    properties:
      protocol: HTTP
      lb_method: ROUND_ROBIN
      subnet: {get_resource: subnet}
      monitors: [{get_resource: v1_monitor}]
      vip: {protocol_port: 80}
