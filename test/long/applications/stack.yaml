heat_template_version: '2018-08-31'
parameters:
  word: {type: string}
resources:
  value: {type: OS::Heat::Value, properties: {value: {get_param: word}}}
  group: {type: OS::Neutron::SecurityGroup, properties: {rules: [{ethertype: IPv6, protocol: icmp}]}}
outputs:
  word: {value: {get_attr: [value, value]}}
