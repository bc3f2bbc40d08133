/** What came from what: disks, their snapshots, copies and backups as one tree. */
import type { Backup } from '../../api/backups.ts';
import type { Snapshot, Volume } from '../../api/volumes.ts';

export type Member =
  | { readonly kind: 'volume'; readonly resource: Volume }
  | { readonly kind: 'snapshot'; readonly resource: Snapshot }
  | { readonly kind: 'backup'; readonly resource: Backup };

export type Node = Member & { readonly children: readonly Node[] };

interface Resources {
  readonly volumes: readonly Volume[];
  readonly snapshots: readonly Snapshot[];
  readonly backups: readonly Backup[];
}

/** Whatever has lost what it came from begins a tree of its own, but for snapshots: they go and come back with their disk. */
export function lineageOf({ volumes, snapshots, backups }: Resources): readonly Node[] {
  const disks = new Set(volumes.map(({ id }) => id));
  const members: readonly Member[] = [
    ...volumes.map((resource) => ({ kind: 'volume', resource }) as const),
    ...snapshots
      .filter(({ volume_id }) => disks.has(volume_id))
      .map((resource) => ({ kind: 'snapshot', resource }) as const),
    ...backups.map((resource) => ({ kind: 'backup', resource }) as const),
  ];
  const known = new Set(members.map(({ resource }) => resource.id));
  const below = new Map<string, Member[]>();
  for (const member of members) {
    const parent = parentsOf(member).find((id) => known.has(id)) ?? '';
    const siblings = below.get(parent);
    if (siblings === undefined) below.set(parent, [member]);
    else siblings.push(member);
  }
  const nodesBelow = (id: string): readonly Node[] =>
    (below.get(id) ?? []).map((member) => ({
      ...member,
      children: nodesBelow(member.resource.id),
    }));
  return nodesBelow('');
}

/** The nearest first. */
function parentsOf({ kind, resource }: Member): readonly string[] {
  if (kind === 'snapshot') return [resource.volume_id];
  const of = kind === 'backup' ? resource.volume_id : resource.source_volid;
  return [resource.snapshot_id, of].filter((id) => id !== null);
}

/** Only what is looked for, with all that it came from. */
export function narrowed(
  nodes: readonly Node[],
  isWanted: (name: string) => boolean,
): readonly Node[] {
  return nodes.flatMap((node) => {
    if (isWanted(node.resource.name || node.resource.id)) return [node];
    const children = narrowed(node.children, isWanted);
    return children.length === 0 ? [] : [{ ...node, children }];
  });
}
