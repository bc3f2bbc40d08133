/** Changes a server's security groups by updating its ports as the caller. */
import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { conflicting, missing } from '../../failures.ts';
import * as fields from '../../fields.ts';
import {
  callService,
  neutronCall,
  type Revised,
  untilUnchanged,
  updateIfUnchanged,
} from '../../service-calls.ts';
import type { ServerRow } from '../../tables.ts';
import { type Action, accepted, lazyValidator, refuseState } from './action.ts';

interface Group {
  readonly id: string;
  readonly name: string;
}

interface GroupedPort extends Revised {
  readonly security_groups: readonly string[];
  readonly port_security_enabled?: boolean;
}

const body = fields.object({ name: fields.name });
const states = [
  ...['active', 'stopped', 'paused', 'suspended', 'building', 'error', 'resized', 'rescued'],
];

export async function groupNamed(
  core: ComputeCore,
  request: Request,
  row: Pick<ServerRow, 'project_id'>,
  named: string,
): Promise<Group> {
  const project = `project_id=${encodeURIComponent(row.project_id)}`;
  const by = async (field: 'id' | 'name') =>
    (await callService(
      core,
      request,
      neutronCall('GET', `/security-groups?${project}&${field}=${encodeURIComponent(named)}`),
    )) as { readonly security_groups: readonly Group[] };
  const isId = fields.isUuid(named);
  const byId = isId ? (await by('id')).security_groups : [];
  const groups = byId.length > 0 ? byId : (await by('name')).security_groups;
  if (groups.length > 1)
    throw conflicting(
      `Multiple security groups found matching '${named}'. Use an ID to be more specific.`,
    );
  const [group] = groups;
  if (group !== undefined) return group;
  throw missing(`Security group ${named} not found for project ${row.project_id}.`);
}

async function portsOf(core: ComputeCore, request: Request, row: ServerRow) {
  const { ports } = (await callService(
    core,
    request,
    neutronCall('GET', `/ports?device_id=${row.id}`),
  )) as {
    readonly ports: readonly GroupedPort[];
  };
  const guarded = ports.filter(({ port_security_enabled: guard }) => guard !== false);
  if (guarded.length > 0) return guarded;
  throw missing(`Security group: instance ${row.id} could not be found as device id on any ports`);
}

const setGroups = (
  core: ComputeCore,
  request: Request,
  port: GroupedPort,
  ids: readonly string[],
) => updateIfUnchanged(core, request, 'port', port, { security_groups: ids });

export const securityGroupActions: Readonly<Record<string, Action>> = {
  addSecurityGroup: {
    policy: 'os_compute_api:os-security-groups:add',
    check: lazyValidator(body),
    run: async (core, request, row, { name }: { name: string }) => {
      refuseState(row, 'add_security_group', states);
      const group = await groupNamed(core, request, row, name);
      await untilUnchanged(core, async () => {
        for (const port of await portsOf(core, request, row))
          if (!port.security_groups.includes(group.id))
            await setGroups(core, request, port, [...port.security_groups, group.id]);
      });
      return accepted;
    },
  },
  removeSecurityGroup: {
    policy: 'os_compute_api:os-security-groups:remove',
    check: lazyValidator(body),
    run: async (core, request, row, { name }: { name: string }) => {
      refuseState(row, 'remove_security_group', states);
      const group = await groupNamed(core, request, row, name);
      await untilUnchanged(core, async () => {
        const having = (await portsOf(core, request, row)).filter(({ security_groups: all }) =>
          all.includes(group.id),
        );
        if (having.length === 0)
          throw missing(`Security group ${name} not associated with the instance ${row.id}`);
        for (const port of having)
          await setGroups(
            core,
            request,
            port,
            port.security_groups.filter((id) => id !== group.id),
          );
      });
      return accepted;
    },
  },
};
