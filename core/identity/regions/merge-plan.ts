/**
 * Plans the merge of a joining region's identity. Users and projects keep their IDs and are never
 * merged; a taken name gets the suffix `@REGION`. Roles and services are merged by name.
 */
import { Failure } from '#common';
import { defaultDomainId } from '../resources/projects/domain-rows.ts';
import type { FormerName } from '../tables.ts';
import { withRegionLabel } from '../tokens/keyring.ts';
import { regionId } from './former-names.ts';
import {
  addressOf,
  changeOf,
  isSameRow,
  type Kind,
  type Row,
  type RowChange,
  rowsByAddress,
} from './replicated-tables.ts';

export interface JoiningRegion {
  readonly region: string;
  readonly id: string;
  readonly rows: readonly RowChange[];
  /** When the region was removed, if it was joined before. */
  readonly leftAtUs: number | undefined;
}

export interface MergePlan {
  readonly changes: readonly RowChange[];
  readonly formerNames: readonly FormerName[];
}

const idPattern = /\b[0-9a-f]{32}(?:[0-9a-f]{32})?\b/g;
const isReference = (column: string): boolean => /(^|_)ids?$|^(filters|rules)$/.test(column);

const rowsOf = (changes: readonly RowChange[], ofKind: Kind): Row[] =>
  changes.flatMap(({ kind, row }) => (kind === ofKind && row !== null ? [row] : []));

const mapRows = (changes: readonly RowChange[], map: (row: Row, kind: Kind) => Row): RowChange[] =>
  changes.flatMap(({ kind, row }) => (row === null ? [] : changeOf(kind, map(row, kind))));

export function planMerge(
  home: readonly RowChange[],
  newcomer: JoiningRegion,
  nowUs: number,
): MergePlan {
  const { region, leftAtUs } = newcomer;
  const roles = sameRows(home, newcomer.rows, 'role', ['domain_id', 'name']);
  const services = sameRows(home, newcomer.rows, 'service', ['type', 'name']);
  let rows = withIds(withRegionName(newcomer.rows, region), new Map([...roles, ...services]));
  rows = withIds(
    rows,
    sameRows(home, rows, 'registered_limit', ['service_id', 'region_id', 'resource_name']),
  );
  if (leftAtUs === undefined) refuseConflicts(home, rows);
  else rows = sinceLeaving(home, rows, leftAtUs);

  const renamed = renames(home, rows, region);
  const present = rowsByAddress(home);
  const homeRoles = new Set(rowsOf(home, 'role').map(({ id }) => id));
  const added = rows
    // A repeated join has another ID, which its token keys must have.
    .filter((change) => change.kind === 'token_key' || !present.has(addressOf(change)))
    // The joining region's implied roles must not widen roles that users already hold.
    .filter(({ kind, row }) => kind !== 'implied_role' || !homeRoles.has(row?.prior_role_id));
  const newNames = new Map(renamed.map(({ id, new_name }) => [id, new_name]));
  const changes = mapRows(added, (row, kind) => {
    if (kind === 'token_key') return retiredKey(row, newcomer.id, nowUs);
    const name = newNames.get(String(row.id));
    return name === undefined ? row : { ...row, name };
  });
  const mergedRoles = [...roles].map(
    ([name, id]): FormerName => ({ kind: 'role', name, id, new_name: id }),
  );
  const aliases = rowsOf(added, 'provider').flatMap(({ id }) =>
    renamed.map(({ kind, name, new_name }) =>
      changeOf('provider_alias', { idp_id: String(id), kind, name, new_name }),
    ),
  );
  // A region that was once joined with others may bring aliases of its own, which stay.
  const all = new Map([...aliases, ...changes].map((change) => [addressOf(change), change]));
  return { changes: [...all.values()], formerNames: [...renamed, ...mergedRoles] };
}

/** A token key from before the join still verifies, and ends with the removal of its region. */
export const retiredKey = (key: Row, region: string, nowUs: number): Row => ({
  ...key,
  public_key: withRegionLabel(String(key.public_key), region),
  sealed_private_key: '',
  retired_at_us: Math.min(Number(key.retired_at_us ?? nowUs), nowUs),
});

/** Moves everything from `RegionOne` to the new name. `RegionOne` itself stays as an alias. */
export function withRegionName(rows: readonly RowChange[], region: string): RowChange[] {
  const moved = mapRows(rows, (row, kind) => {
    if (kind === 'endpoint_group')
      return { ...row, filters: String(row.filters).replace(`"${regionId}"`, `"${region}"`) };
    if (kind === 'region' && row.id === regionId)
      return { ...row, description: 'Alias of the region that a client logs in at' };
    return row.region_id === regionId ? { ...row, region_id: region } : row;
  });
  if (rowsOf(rows, 'region').some(({ id }) => id === region)) return moved;
  const row = { id: region, description: '', parent_region_id: null, extra: '{}' };
  return [...moved, changeOf('region', row)];
}

/** Maps the joining region's IDs to those of the home's rows with equal `columns`. */
function sameRows(
  home: readonly RowChange[],
  rows: readonly RowChange[],
  kind: Kind,
  columns: readonly string[],
): Map<string, string> {
  const valuesOf = (row: Row) => JSON.stringify(columns.map((column) => row[column]));
  const ids = new Map(rowsOf(home, kind).map((row) => [valuesOf(row), String(row.id)]));
  const pairs = rowsOf(rows, kind).map(
    (row) => [String(row.id), ids.get(valuesOf(row)) ?? String(row.id)] as const,
  );
  return new Map(pairs.filter(([from, to]) => from !== to));
}

function withIds(rows: readonly RowChange[], ids: ReadonlyMap<string, string>): RowChange[] {
  const replaced = ([column, value]: [string, Row[string]]) =>
    typeof value === 'string' && isReference(column)
      ? [column, value.replace(idPattern, (id) => ids.get(id) ?? id)]
      : [column, value];
  return mapRows(rows, (row) => Object.fromEntries(Object.entries(row).map(replaced)));
}

/** Includes the renames of an earlier attempt at the same join. */
function renames(
  home: readonly RowChange[],
  rows: readonly RowChange[],
  region: string,
): FormerName[] {
  return (['project', 'user', 'group'] as const).flatMap((table) => {
    const [ours, theirs] = [rowsOf(home, table), rowsOf(rows, table)];
    const keyOf = ({ domain_id, name }: Row) => `${domain_id} ${name}`;
    const homeNames = new Map(ours.map(({ id, name }) => [id, String(name)]));
    const [taken, used] = [new Set(ours.map(keyOf)), new Set([...ours, ...theirs].map(keyOf))];
    return theirs.flatMap((row) => {
      const suffixed = `${row.name}@${region}`;
      const known = homeNames.get(row.id);
      if (known === undefined ? !taken.has(keyOf(row)) : !known.startsWith(suffixed)) return [];
      let name = suffixed;
      for (let number = 2; used.has(keyOf({ ...row, name })); number++)
        name = `${suffixed}-${number}`;
      const kind = row.is_domain === 1 ? 'domain' : table;
      return { kind, name: String(row.name), id: String(row.id), new_name: known ?? name };
    });
  });
}

/**
 * A returning region still has rows that the others have deleted since, such as revoked keys. So it
 * adds only its projects, which may hold data, and the users created after its removal. Its tokens
 * end, since it may have issued them for such credentials.
 */
function sinceLeaving(
  home: readonly RowChange[],
  rows: readonly RowChange[],
  leftAtUs: number,
): RowChange[] {
  const users = rowsOf(rows, 'user').filter((user) => Number(user.created_at_us) > leftAtUs);
  const userIds = new Set(users.map(({ id }) => id));
  const roleIds = new Set(rowsOf(home, 'role').map(({ id }) => id));
  const owned: readonly Kind[] = [
    'password',
    'credential',
    'application_credential',
    'access_rule',
    'user_cutoff',
  ];
  return rows.filter(({ kind, row }) => {
    if (kind === 'user') return userIds.has(row?.id);
    if (kind === 'assignment') return userIds.has(row?.actor_id) && roleIds.has(row?.role_id);
    if (owned.includes(kind)) return userIds.has(row?.user_id);
    return ['project', 'region', 'revocation'].includes(kind);
  });
}

function refuseConflicts(home: readonly RowChange[], rows: readonly RowChange[]): void {
  const refusal = (what: string) =>
    new Failure(
      'conflict',
      'identity-conflict',
      `The regions cannot be joined: ${what}, then join again`,
    );
  const present = rowsByAddress(home);
  for (const change of rows) {
    const { kind, row } = change;
    const other = present.get(addressOf(change));
    if (other == null || row === null) continue;
    if (kind === 'credential' && other.user_id !== row.user_id)
      throw refusal(
        `both have the same S3 access key. In one of them, run openstack credential delete ${row.id}`,
      );
    if (
      ['provider', 'mapping', 'protocol', 'service_provider'].includes(kind) &&
      !isSameRow(row, other)
    )
      throw refusal(
        `they have different federation ${kind}s with the ID ${row.id}. Delete one of them`,
      );
  }
  const configOf = (all: readonly RowChange[]) =>
    rowsOf(all, 'domain_config')
      .filter((row) => row.domain_id === defaultDomainId)
      .map((row) => `${row.group_name}.${row.option_name}=${row.value}`)
      .sort()
      .join('\n');
  if (configOf(home) !== configOf(rows))
    throw refusal('their default domains have different LDAP configurations. Make them equal');
}
