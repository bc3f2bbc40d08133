/** Generates a template from a project's unmanaged resources, to copy or to adopt them. */
import type { StackCore } from '../core.ts';
import { stackFailure } from '../failures.ts';
import { sendServiceRequest } from '../resource-runtime/requests.ts';
import { resourcesMax } from '../template/definition.ts';
import { at, isList, isMap, mapsIn, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import {
  attachmentOf,
  type GeneratedKind,
  generatedKinds,
  type ReferenceResolver,
} from './generated-kinds.ts';

export interface GeneratedStack {
  readonly template: ValueMap;
  readonly environment: ValueMap;
  readonly files: ValueMap;
  readonly resources: ValueMap;
}

interface Discovered {
  readonly kind: GeneratedKind;
  readonly shown: ValueMap;
  readonly id: string;
  readonly name: string;
}

export async function generateTemplate(
  core: StackCore,
  projectId: string,
  token: string,
): Promise<GeneratedStack> {
  return templateOf(await listAll(core, projectId, token), await inStacks(core, projectId));
}

export function templateOf(listed: Lists, taken: ReadonlySet<string | null>): GeneratedStack {
  const lists = joined(listed);
  const names = new Set<string>();
  const discovered = generatedKinds.flatMap((kind): Discovered[] =>
    (lists.get(kind) ?? [])
      .filter((shown) => kind.isOwn?.(shown) !== false)
      .map((shown) => ({ shown, id: kind.idOf?.(shown) ?? textOf(shown.id ?? '') }))
      .filter(({ id }) => !taken.has(id))
      .map((one) => ({ ...one, kind, name: nameFor(kind, one.shown, names) })),
  );
  if (discovered.length > resourcesMax)
    throw stackFailure('request-limit', {
      why: `The project has more than ${resourcesMax} unmanaged resources, the limit of one template. Adopt some into a stack first.`,
    });
  const refers = referrer(discovered, lists);
  const resources = discovered.map(({ kind, shown, name }) => [
    name,
    { type: kind.type, properties: kind.properties(shown, refers) },
  ]);
  return {
    template: {
      heat_template_version: '2021-04-16',
      description: 'Resources of the project that no stack manages',
      resources: Object.fromEntries(resources),
    },
    environment: {},
    files: {},
    resources: Object.fromEntries(
      discovered.map(({ kind, id, name }) => [name, { name, type: kind.type, resource_id: id }]),
    ),
  };
}

type Lists = ReadonlyMap<GeneratedKind, readonly ValueMap[]>;

async function listAll(core: StackCore, projectId: string, token: string): Promise<Lists> {
  const caller = { key: '', token: async () => token };
  const answers = new Map<string, Promise<ValueMap[]>>();
  const listed = async ({ from, many }: GeneratedKind): Promise<ValueMap[]> => {
    // Without the filter, administrators would get all projects' resources, and shared ones.
    const mine = from.service === 'network' ? `?project_id=${projectId}` : '';
    // External networks belong to other projects.
    const queries = many === 'networks' ? [mine, '?router:external=true'] : [mine];
    const byId = new Map<string, ValueMap>();
    for (const query of queries) {
      const path = `${from.path}${query}`;
      const answer = await sendServiceRequest(core, caller, { ...from, method: 'GET', path });
      const all = answer && at(answer, many);
      for (const { keypair, ...one } of mapsIn(all)) {
        const shown = isMap(keypair) ? keypair : one;
        byId.set(textOf(shown.id ?? shown.name ?? ''), shown);
      }
    }
    return [...byId.values()];
  };
  const lists = new Map<GeneratedKind, ValueMap[]>();
  for (const kind of generatedKinds) {
    const { path } = kind.from;
    const answer = answers.getOrInsertComputed(path, () => listed(kind));
    lists.set(kind, await answer);
  }
  return lists;
}

/** Adds details from other listings: external subnets, and servers' ports and boot volumes. */
function joined(lists: Lists): Lists {
  const all = (type: string) => [...lists].find(([kind]) => kind.type === type)?.[1] ?? [];
  const [ports, servers] = [all('OS::Neutron::Port'), all('OS::Nova::Server')];
  const external = all('OS::Neutron::Net').filter((one) => one['router:external'] === true);
  const withMore: Readonly<Record<string, (shown: ValueMap) => ValueMap>> = {
    'OS::Neutron::Subnet': (subnet) => ({
      ...subnet,
      'router:external': external.some(({ id }) => id === subnet.network_id),
    }),
    'OS::Nova::Server': (server) => ({
      ...server,
      ports: ports.filter((port) => port.device_id === server.id),
    }),
    'OS::Cinder::VolumeAttachment': (volume) => {
      const server = servers.find(({ id }) => id === attachmentOf(volume)?.server_id);
      const disks = server?.['os-extended-volumes:volumes_attached'];
      const first = isList(disks) ? disks[0] : undefined;
      const boots = server?.image === '' && isMap(first) && first.id === volume.id;
      return { ...volume, boots };
    },
  };
  return new Map(
    [...lists].map(([kind, shown]) => [kind, shown.map(withMore[kind.type] ?? ((one) => one))]),
  );
}

async function inStacks(core: StackCore, projectId: string): Promise<ReadonlySet<string | null>> {
  const rows = await core.db
    .selectFrom('stack_resource')
    .innerJoin('stack', 'stack.id', 'stack_resource.stack_id')
    .select('stack_resource.physical_id')
    .where('stack.project_id', '=', projectId)
    .where('stack.deleted_at_us', 'is', null)
    .execute();
  return new Set(rows.map((row) => row.physical_id));
}

function nameFor({ type }: GeneratedKind, { name }: ValueMap, names: Set<string>): string {
  const kind = type.slice(type.lastIndexOf(':') + 1).toLowerCase();
  const sanitized = textOf(name ?? '').replace(/[^\p{L}\p{N}_-]+/gu, '_');
  const first = sanitized === '' ? kind : sanitized.slice(0, 200);
  const free = (count: number): string => {
    const next = count === 1 ? first : `${first}_${count}`;
    return names.has(next) ? free(count + 1) : next;
  };
  const unique = free(1);
  names.add(unique);
  return unique;
}

function referrer(discovered: readonly Discovered[], lists: Lists): ReferenceResolver {
  const own = new Map(
    discovered.map(({ id, name }): [string, Value] => [id, { get_resource: name }]),
  );
  // The default security group and external networks are referenced by name, for portability.
  for (const shown of [...lists.values()].flat())
    if (shown.name === 'default' || shown['router:external'] === true)
      own.set(textOf(shown.id ?? ''), shown.name || (shown.id ?? null));
  return (id) => (id === undefined || id === null ? null : (own.get(textOf(id)) ?? id));
}
