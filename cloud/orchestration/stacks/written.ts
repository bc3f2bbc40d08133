/** A template of what a project has and no stack looks after: to make the same elsewhere, or for a stack that adopts all of it. */
import type { StackCore } from '../core.ts';
import { stackFailure } from '../failures.ts';
import { askService } from '../stack-resources/requests.ts';
import { resourcesMax } from '../template/definition.ts';
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../template/value.ts';
import { attachmentOf, type Refers, type WrittenKind, writtenKinds } from './written-kinds.ts';

/** As `stack adopt` takes it. */
export interface Written {
  readonly template: ValueMap;
  readonly environment: ValueMap;
  readonly files: ValueMap;
  readonly resources: ValueMap;
}

interface Found {
  readonly kind: WrittenKind;
  readonly shown: ValueMap;
  readonly id: string;
  readonly name: string;
}

export async function writeTemplate(
  core: StackCore,
  projectId: string,
  token: string,
): Promise<Written> {
  return templateOf(await listAll(core, projectId, token), await inStacks(core, projectId));
}

export function templateOf(listed: Lists, taken: ReadonlySet<string | null>): Written {
  const lists = joined(listed);
  const names = new Set<string>();
  const found = writtenKinds.flatMap((kind): Found[] =>
    (lists.get(kind) ?? [])
      .filter((shown) => kind.isOwn?.(shown) !== false)
      .map((shown) => ({ shown, id: kind.idOf?.(shown) ?? textOf(shown.id ?? '') }))
      .filter(({ id }) => !taken.has(id))
      .map((one) => ({ ...one, kind, name: nameFor(kind, one.shown, names) })),
  );
  if (found.length > resourcesMax)
    throw stackFailure('request-limit', {
      why: `The project has more than ${resourcesMax} unmanaged resources, the limit of one template. Adopt some into a stack first.`,
    });
  const refers = referrer(found, lists);
  const resources = found.map(({ kind, shown, name }) => [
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
      found.map(({ kind, id, name }) => [name, { name, type: kind.type, resource_id: id }]),
    ),
  };
}

type Lists = ReadonlyMap<WrittenKind, readonly ValueMap[]>;

async function listAll(core: StackCore, projectId: string, token: string): Promise<Lists> {
  const asker = { key: '', token: async () => token };
  const answers = new Map<string, Promise<ValueMap[]>>();
  const listed = async ({ from, many }: WrittenKind): Promise<ValueMap[]> => {
    // Administrators would see everybody's, and whatever is shared.
    const mine = from.service === 'network' ? `?project_id=${projectId}` : '';
    // Ways out belong to others.
    const queries = many === 'networks' ? [mine, '?router:external=true'] : [mine];
    const found = new Map<string, ValueMap>();
    for (const query of queries) {
      const path = `${from.path}${query}`;
      const answer = await askService(core, asker, { ...from, method: 'GET', path });
      const all = answer && at(answer, many);
      for (const { keypair, ...one } of isList(all) ? all.filter(isMap) : []) {
        const shown = isMap(keypair) ? keypair : one;
        found.set(textOf(shown.id ?? shown.name ?? ''), shown);
      }
    }
    return [...found.values()];
  };
  const lists = new Map<WrittenKind, ValueMap[]>();
  for (const kind of writtenKinds) {
    const { path } = kind.from;
    const answer = answers.get(path) ?? listed(kind);
    answers.set(path, answer);
    lists.set(kind, await answer);
  }
  return lists;
}

/** Adds facts from other listings: which subnets are external, the ports of servers, and their boot volumes. */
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

/** Ids of what the project's stacks have made. */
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

/** By the name that people have given it, once. */
function nameFor({ type }: WrittenKind, { name }: ValueMap, names: Set<string>): string {
  const kind = type.slice(type.lastIndexOf(':') + 1).toLowerCase();
  const given = textOf(name ?? '').replace(/[^\p{L}\p{N}_-]+/gu, '_');
  const first = given === '' ? kind : given.slice(0, 200);
  const free = (count: number): string => {
    const next = count === 1 ? first : `${first}_${count}`;
    return names.has(next) ? free(count + 1) : next;
  };
  const found = free(1);
  names.add(found);
  return found;
}

function referrer(found: readonly Found[], lists: Lists): Refers {
  const own = new Map(found.map(({ id, name }): [string, Value] => [id, { get_resource: name }]));
  // Every project has a group of this name, and networks to the outside are called alike in many clouds.
  for (const shown of [...lists.values()].flat())
    if (shown.name === 'default' || shown['router:external'] === true)
      own.set(textOf(shown.id ?? ''), shown.name || (shown.id ?? null));
  return (id) => (id === undefined || id === null ? null : (own.get(textOf(id)) ?? id));
}
