/** The fields for searching and sorting resources: columns, and attributes of their type. */
import { type RawBuilder, sql } from 'kysely';
import type { ResourceType } from './resource-types.ts';

export type FieldKind = 'text' | 'id' | 'uuid' | 'number' | 'time' | 'span' | 'flag';

export interface Field {
  readonly kind: FieldKind;
  readonly of: (alias: string) => RawBuilder<unknown>;
}

const column =
  (name: string) =>
  (alias: string): RawBuilder<unknown> =>
    sql`${sql.ref(`${alias}.${name}`)}`;

export const field = (kind: FieldKind, name: string): Field => ({ kind, of: column(name) });

const common: Readonly<Record<string, Field>> = {
  id: field('id', 'id'),
  type: field('text', 'type'),
  original_resource_id: field('text', 'original_id'),
  creator: {
    kind: 'text',
    of: (alias) =>
      sql`(${column('creator_user_id')(alias)} || ':' || ${column('creator_project_id')(alias)})`,
  },
  created_by_user_id: field('text', 'creator_user_id'),
  created_by_project_id: field('text', 'creator_project_id'),
  user_id: field('text', 'user_id'),
  project_id: field('text', 'project_id'),
  started_at: field('time', 'started_at_us'),
  ended_at: field('time', 'ended_at_us'),
  revision_start: field('time', 'revision_start_us'),
  revision_end: field('time', 'revision_end_us'),
  revision: field('number', 'revision'),
  lifespan: {
    kind: 'span',
    of: (alias) => sql`(${column('ended_at_us')(alias)} - ${column('started_at_us')(alias)})`,
  },
};

const kinds = {
  string: 'text',
  uuid: 'uuid',
  number: 'number',
  bool: 'flag',
  datetime: 'time',
} as const;

export class ResourceFields {
  private readonly type: ResourceType;
  private readonly onPostgres: boolean;

  constructor(type: ResourceType, onPostgres: boolean) {
    this.type = type;
    this.onPostgres = onPostgres;
  }

  get typeName(): string {
    return this.type.name;
  }

  find(name: string): Field | undefined {
    if (Object.hasOwn(common, name)) return common[name];
    const attribute = Object.hasOwn(this.type.attributes, name)
      ? this.type.attributes[name]
      : undefined;
    if (attribute === undefined) return undefined;
    const kind = kinds[attribute.type];
    return { kind, of: (alias) => this.attribute(name, kind, alias) };
  }

  private attribute(name: string, kind: FieldKind, alias: string): RawBuilder<unknown> {
    const all = column('attributes')(alias);
    if (!this.onPostgres) return sql`json_extract(${all}, ${`$."${name}"`})`;
    const text = sql`(cast(${all} as json) ->> ${name})`;
    return kind === 'text' || kind === 'uuid' ? text : sql`cast(${text} as double precision)`;
  }
}
