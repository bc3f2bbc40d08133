/** Every operation of Heat's API v1 and the types of resources that are there. */
import type { Route } from '../../cloud/api/index.ts';
import type { StackCaller } from '../../cloud/orchestration/caller.ts';
import { resourceTypes } from '../../cloud/orchestration/types/all.ts';

const notes: Readonly<Record<string, string>> = {
  'POST /stacks':
    '`template_url` of the object store, and of hosts that `orchestration.templateHosts` names; templates of CloudFormation without what only Amazon has, such as `Fn::Sub`; `event_sinks`, and YAQL’s dates and `random`, are refused (400)',
  'POST /stacks/:stack_name/:stack_id/snapshots':
    'images of servers that boot from one, backups of volumes; those of stacks within, too',
  'GET /template':
    'not upstream’s: a template of what the project has and no stack looks after, in the form that `openstack stack adopt` takes',
  'GET /services': 'none: any controller goes on with a stack',
  'GET /resource_types':
    'those below; `name` is a pattern, or a part of the name; `version` is refused (400)',
};

const typeNotes: Readonly<Record<string, string>> = {
  'AWS::EC2::Instance': 'images with cloud-init call their user `ec2-user`',
  'AWS::IAM::AccessKey': 'opens nothing: what guests ask at the metadata address needs no key',
  'OS::Heat::SoftwareDeployment':
    'agents ask and answer at the metadata address, whatever `signal_transport` says',
  'OS::Heat::Stack': 'in this region of this cloud',
  'OS::Heat::WaitConditionHandle':
    '`curl_cli` for guests, at the metadata address; `endpoint` and `token` for whoever reaches the API',
  'OS::Nova::Server':
    '`user_data` goes to the guest as it is, beside where deployments are with `SOFTWARE_CONFIG`, and what `cfn-init` reads where the template has it',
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
