/** The calls of `pileus bucket access`: translates between names and IDs for `bucketAccess`. */

import type { Handlers } from '#core/control/calls/call-table';
import type { AccessRow } from '#proxy';
import type { BucketCallParts } from './bucket-call-parts.ts';
import { findAuthorized, findBucket } from './bucket-calls.ts';

/** One user more than `bucketAccess` examines, so that it notices an incomplete list. */
const usersMax = 1_001;

export function accessCalls(parts: BucketCallParts): Handlers<'access-'> {
  const { operator } = parts.identity;
  const { access } = parts.objects;
  const withNames = async (row: AccessRow): Promise<AccessRow> => {
    const who: AccessRow['who'][number][] = [];
    for (const one of row.who) {
      const kind = one.kind === 'user-id' ? 'user' : one.kind;
      const isId = one.kind !== 'user' && (kind === 'user' || kind === 'project');
      const found = isId ? await operator.find(kind, one.name) : undefined;
      who.push(found?.id === one.name ? { kind, name: found.name } : one);
    }
    return { ...row, who };
  };
  return {
    'access-list': async ({ hidesNames, ...named }) => {
      const bucket = await findAuthorized(parts, named, 'list-access');
      if (hidesNames === true) return await access.list(bucket, []);
      const users = await operator.userIdsIn(bucket.owner.id, usersMax);
      const list = await access.list(bucket, users);
      const rows: AccessRow[] = [];
      for (const row of list.rows) rows.push(await withNames(row));
      return { ...list, rows };
    },
    'access-show': async ({ container, project, user: name, swift, http, ...question }) => {
      const bucket = await findBucket(parts, { container, ...(project && { project }) });
      const [, scope, plain = name] = /^([^:]+):(.+)$/s.exec(name) ?? [];
      const found = await operator.find('user', plain);
      const projects = async (id: string) =>
        scope === undefined
          ? [bucket.owner.id, ...(await operator.projectIdsOf(id))]
          : [(await operator.get('project', scope)).id];
      const user = found && { id: found.id, projects: await projects(found.id) };
      const api = swift === true ? 'swift' : 's3';
      return await access.check(bucket, { ...question, name, user, api, isSecure: http !== true });
    },
  };
}
