/** Pagination of `ListUsers`, `ListRoles` and similar actions, by `MaxItems` and `Marker`. */
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { EntityPage, PageOptions } from './entity-store.ts';
import { IamFailure } from './iam-failure.ts';
import type { Query } from './query.ts';

const itemsMax = 1_000;
const itemsDefault = 100;

interface Entity {
  readonly name: string;
  readonly path: string;
}

export function pageOf(query: Query): PageOptions {
  const text = query.find('MaxItems');
  const limit = text === undefined ? itemsDefault : Number(text);
  if (!Number.isInteger(limit) || limit < 1 || limit > itemsMax)
    throw new IamFailure('ValidationError', `MaxItems must be between 1 and ${itemsMax}.`);
  const after = query.find('Marker');
  return { limit, ...(after === undefined ? {} : { after }) };
}

/** `PathPrefix` filters each page, so a short page may not be the last. */
export async function listEntities<E extends Entity>(
  query: Query,
  what: {
    readonly name: 'Users' | 'Groups' | 'Roles';
    readonly list: (page: PageOptions) => Promise<EntityPage<E>>;
    readonly render: (entity: E) => string | Promise<string>;
  },
): Promise<string> {
  const prefix = query.find('PathPrefix') ?? '/';
  const { entries, more, next } = await what.list(pageOf(query));
  const members: string[] = [];
  for (const entity of entries)
    if (entity.path.startsWith(prefix)) members.push(wrap('member', await what.render(entity)));
  return (
    wrap(what.name, members.join('')) +
    element('IsTruncated', more) +
    optionalElement('Marker', next)
  );
}
