/** Attribute declarations as in Neutron's attribute maps, and parsing of request bodies. */
import { badRequest } from '../failures.ts';

/** Validates a value and returns its stored form, or throws `InvalidValue` with the reason. */
export type Reader = (value: unknown) => unknown;

export class InvalidValue extends Error {}

export interface Attribute {
  /** Neutron's `allow_post` and `allow_put`. */
  readonly post: boolean;
  readonly put: boolean;
  readonly read: Reader;
  /** Without a default, the attribute is required unless it is `optional`. */
  readonly default?: unknown;
  /** If absent from the request, the resource chooses the value. */
  readonly optional?: boolean;
  readonly hidden?: boolean;
  readonly filter: boolean;
  readonly sort: boolean;
}

export type Attributes = Readonly<Record<string, Attribute>>;

type Extra = Partial<Pick<Attribute, 'hidden' | 'filter' | 'sort'>>;

const declared = (more: Partial<Attribute> & { read: Reader }): Attribute => ({
  post: true,
  put: true,
  filter: true,
  sort: true,
  ...more,
});

export const mutable = (read: Reader, byDefault: unknown, extra: Extra = {}): Attribute =>
  declared({ read, default: byDefault, ...extra });
export const createOnly = (read: Reader, byDefault: unknown, extra: Extra = {}): Attribute =>
  declared({ read, put: false, default: byDefault, ...extra });
export const required = (read: Reader, extra: Extra & { put?: boolean } = {}): Attribute =>
  declared({ read, put: false, ...extra });
export const optionalField = (read: Reader, extra: Extra & { put?: boolean } = {}): Attribute =>
  declared({ read, optional: true, ...extra });
export const readOnly = (extra: Extra = {}): Attribute =>
  declared({ read: (value) => value, post: false, put: false, ...extra });

export const standardFields = (nameReader: Reader): Attributes => ({
  id: readOnly(),
  name: mutable(nameReader, ''),
  project_id: optionalField(projectReader, { put: false }),
  tenant_id: optionalField(projectReader, { put: false }),
  description: mutable(descriptionReader, ''),
  tags: readOnly({ filter: false, sort: false }),
  created_at: readOnly(),
  updated_at: readOnly(),
  revision_number: readOnly(),
});

const projectReader: Reader = (value) => {
  if (typeof value !== 'string' || value.length > 255)
    throw new InvalidValue(`'${formatValue(value)}' is not a valid string`);
  return value;
};

const descriptionReader: Reader = (value) => {
  if (value === null) return '';
  if (typeof value !== 'string')
    throw new InvalidValue(`'${formatValue(value)}' is not a valid string`);
  if (value.length > 255)
    throw new InvalidValue(`'${value.slice(0, 64)}' exceeds maximum length of 255`);
  return value;
};

export function formatValue(value: unknown): string {
  return (typeof value === 'string' ? value : (JSON.stringify(value) ?? 'None')).slice(0, 200);
}

export type Input = Readonly<Record<string, unknown>>;

/** A parsed body. `explicit` names the attributes that did not come from defaults. */
export interface ReadBody {
  readonly values: Input;
  readonly explicit: ReadonlySet<string>;
}

export function readBody(attributes: Attributes, body: unknown, verb: 'post' | 'put'): ReadBody {
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw badRequest('Invalid input for operation: the body is not an object.');
  const input = Object.entries(body);
  const unknown = input.map(([name]) => name).filter((name) => !Object.hasOwn(attributes, name));
  if (unknown.length > 0)
    throw badRequest(`Unrecognized attribute(s) '${unknown.join(', ').slice(0, 200)}'`);
  const values: Record<string, unknown> = {};
  for (const [name, value] of input) {
    const attribute = attributes[name];
    if (attribute?.[verb] !== true)
      throw badRequest(
        verb === 'put'
          ? `Cannot update read-only attribute ${name}`
          : `Attribute '${name}' not allowed in POST`,
      );
    values[name] = readValue(name, attribute.read, value);
  }
  if (verb === 'post') fillIn(attributes, values);
  joinProject(values);
  return { values, explicit: new Set(input.map(([name]) => name)) };
}

export function readValue(name: string, read: Reader, value: unknown): unknown {
  try {
    return read(value);
  } catch (error) {
    if (error instanceof InvalidValue)
      throw badRequest(`Invalid input for ${name}. Reason: ${error.message}.`, {
        problem: 'value-invalid',
        field: name,
      });
    throw error;
  }
}

function fillIn(attributes: Attributes, values: Record<string, unknown>): void {
  for (const [name, attribute] of Object.entries(attributes)) {
    if (Object.hasOwn(values, name) || !attribute.post || attribute.optional === true) continue;
    if (attribute.default === undefined)
      throw badRequest(`Failed to parse request. Required attribute '${name}' not specified`);
    values[name] = attribute.default;
  }
}

/** `tenant_id` is the older name of `project_id`; the two must not differ. */
function joinProject(values: Record<string, unknown>): void {
  const { tenant_id, project_id } = values;
  if (tenant_id === undefined) return;
  if (project_id !== undefined && project_id !== tenant_id)
    throw badRequest("'project_id' and 'tenant_id' do not match");
  values.project_id = tenant_id;
  delete values.tenant_id;
}
