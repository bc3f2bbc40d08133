- hosts: localhost
  connection: local
  gather_facts: false
  collections: [openstack.cloud]
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_pipelining: true
  tasks:
    - tags: create
      block:
        - project: {name: play, domain: default}
        - identity_user: {name: play, domain: default, password: secret, update_password: on_create}
        - role_assignment: {user: play, project: play, role: member}
        - quota: {name: play, cores: 4, volumes: 3, network: 2}
        - federation_mapping:
            name: play
            rules: [{local: [{user: {name: "{0}"}}], remote: [{type: sub}]}]
        - network: {name: play}
        - subnet: {name: play, network: play, cidr: 10.6.0.0/24}
        - router: {name: play, network: public, interfaces: [play]}
        - security_group: {name: play}
        - security_group_rule: {security_group: play, protocol: ipv6-icmp, ether_type: IPv6}
        - image: {name: play, filename: "{{ playbook_dir }}/stack.yaml", disk_format: raw, container_format: bare}
        - server: {name: play, image: play, flavor: m1.tiny, network: play, security_groups: [play], auto_ip: false}
        - floating_ip: {server: play, network: public}
        - volume: {name: play, size: 1}
        - server_volume: {server: play, volume: play}
        - object_container: {name: play}

    # The stack module reports a change on every run, so it is not among the repeated tasks.
    - tags: update
      block:
        - stack: {name: play, template: "{{ playbook_dir }}/stack.yaml", parameters: {word: "{{ item }}"}}
          loop: [one, two]
          register: stacks
        - assert: {that: "stacks.results[1].stack.outputs[0].output_value == 'two'"}
        - federation_mapping:
            name: play
            rules: [{local: [{user: {name: "{0}"}}], remote: [{type: email}]}]

    - tags: delete
      block:
        - stack: {name: play, state: absent}
        - server: {name: play, state: absent, delete_ips: true}
        - volume: {name: play, state: absent}
        - router: {name: play, state: absent}
        - network: {name: play, state: absent}
        - project: {name: play, state: absent}
