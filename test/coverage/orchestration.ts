/** API coverage of Heat v1 and its resource types. */
import { readFileSync } from 'node:fs';
import type { StackCaller } from '../../cloud/orchestration/caller.ts';
import { resourceTypes } from '../../cloud/orchestration/types/all.ts';
import type { Route } from '../../core/api/index.ts';

const notes: Readonly<Record<string, string>> = {
  'POST /stacks':
    '`template_url` of the object store, and of hosts that `orchestration.templateHosts` names; CloudFormation templates without Amazon-only features such as `Fn::Sub`; `event_sinks`, and YAQL’s dates and `random`, are refused (400)',
  'POST /stacks/:stack_name/:stack_id/snapshots':
    'images of image-backed servers and backups of volumes, including nested stacks',
  'GET /template':
    'Pileus extension: a template of the project’s unmanaged resources, in the form that `openstack stack adopt` takes',
  'GET /services': 'always empty: any API node can continue a stack operation',
  'GET /resource_types':
    'those below; `name` is a pattern, or a part of the name; no type has a `version`',
};

const groupNote =
  'members are in the first of `AvailabilityZones` that exists; `LoadBalancerNames` is refused';

const typeNotes: Readonly<Record<string, string>> = {
  'AWS::AutoScaling::AutoScalingGroup': groupNote,
  'AWS::CloudFormation::Stack':
    '`TemplateURL` names a file of the stack, or what `template_url` may name; it is read when the resource is created or changed',
  'AWS::EC2::InternetGateway':
    'stands for the one external network; as in Heat, its `Tags` are kept only in the stack',
  'AWS::EC2::Subnet': 'spans all zones; as in Heat, `AvailabilityZone` only sets the attribute',
  'AWS::S3::Bucket':
    '`PublicReadWrite` lets every user with a token write; `AuthenticatedRead` lets the project’s users read',
  'OS::Barbican::Order': 'keys and key pairs; certificates and `pass_phrase` are refused',
  'OS::Heat::InstanceGroup': groupNote,
  'OS::Heat::SwiftSignalHandle':
    'a container of its own for each handle; guests need a route to the object store',
  'OS::Neutron::FloatingIPPortForward': '`tcp` and `udp`',
  'OS::Neutron::Pool':
    'LBaaS v1: creates a load balancer with one listener and at most one monitor',
  'OS::Nova::Quota':
    'as in Nova, the limits on IP addresses and security groups are only stored: use `OS::Neutron::Quota`',
  'AWS::EC2::Instance': 'images with cloud-init call their user `ec2-user`',
  'AWS::IAM::AccessKey': 'grants no access: guests use the metadata service without a key',
  'OS::Heat::SoftwareDeployment':
    'agents poll and signal through the metadata service, regardless of `signal_transport`',
  'OS::Heat::Stack': 'in this region of this cloud',
  'OS::Heat::WaitConditionHandle':
    '`curl_cli` for guests, at the metadata address; `endpoint` and `token` for API clients',
  'OS::Nova::Server':
    '`user_data` is passed unchanged; the agent’s configuration is added for `SOFTWARE_CONFIG`, and the metadata for `cfn-init` if the template has any',
};

export function stackRows(routes: readonly Route<StackCaller>[]): string[][] {
  return routes
    .map((route) => {
      const operation = `${route.method} ${route.path.replace(/^\/v1\/:project_id/, '')}`;
      const note = [`\`${route.policy}\``, ...(notes[operation] ? [notes[operation]] : [])];
      return [`\`${operation}\``, 'works', note.join('; ')];
    })
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}

export const typeRows = (): string[][] =>
  [...resourceTypes.keys()].sort().map((name) => [`\`${name}\``, typeNotes[name] ?? '']);

/** The first matching pattern applies. */
const absences: readonly (readonly [types: RegExp, reason: string])[] = [
  [
    /^OS::(Monasca|Sahara|Senlin|Vitrage|Aodh::(Combination)?Alarm$|Heat::(HARestarter|CWLiteAlarm)|Designate::(Domain|Record)$|Magnum::Bay)/,
    'Heat has retired them',
  ],
  [/^OS::Octavia::AvailabilityZone/, 'load balancers have no availability zones'],
  [
    /^AWS::ElasticLoadBalancing/,
    'it installs HAProxy in a Fedora guest: use the `OS::Octavia` types',
  ],
  [/LBMember/, 'there are no alarms on the health of pool members'],
  [/^OS::Aodh::PrometheusAlarm/, 'there are no alarms on Prometheus queries'],
  [/^OS::Ironic::/, 'Use `openstack baremetal port create`'],
  [/^OS::(Blazar|Designate|Magnum|Manila|Mistral|Trove|Zaqar|Zun)::/, 'there is no such service'],
  [
    /^OS::Neutron::(FlowClassifier|L2Gateway|Metering|NetworkGateway|PortChain|PortPair|QoSMinimumPacket|Segment)/,
    'their Neutron extensions are not implemented',
  ],
  [/^OS::Heat::AccessPolicy/, 'it restricts an `AWS::IAM::AccessKey`, which grants no access here'],
  [
    /^OS::Heat::DeployedServer/,
    'agents get deployments at the metadata address, which only this cloud’s servers reach',
  ],
];

export function absentTypeRows(): string[][] {
  const golden = `${import.meta.dirname}/../../cloud/orchestration/types/golden/heat-flags.json`;
  const absent = Object.keys(JSON.parse(readFileSync(golden, 'utf8')).types).filter(
    (name) => !resourceTypes.has(name),
  );
  const byReason = Map.groupBy(absent, (name) => {
    const reason = absences.find(([types]) => types.test(name))?.[1];
    if (reason === undefined) throw new Error(`No reason is given for the absence of ${name}`);
    return reason;
  });
  return [...byReason].map(([why, names]) => [names.map((one) => `\`${one}\``).join(', '), why]);
}
