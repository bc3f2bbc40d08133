/** The schema and parsing of requests that create or update a stack. */
import Type, { type Static, type TSchema } from 'typebox';
import { badRequest } from '../failures.ts';
import { misspelling } from '../template/checks/misspelling.ts';

const maybe = <const T extends TSchema>(type: T) => Type.Optional(Type.Union([type, Type.Null()]));
const map = Type.Record(Type.String(), Type.Unknown());
const textOrMap = Type.Union([Type.String(), map]);

export const StackBody = Type.Object(
  {
    stack_name: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
    template: maybe(textOrMap),
    template_url: maybe(Type.String()),
    environment: maybe(textOrMap),
    environment_files: maybe(Type.Array(Type.String(), { maxItems: 100 })),
    files: maybe(Type.Record(Type.String(), Type.String())),
    files_container: maybe(Type.String()),
    parameters: maybe(map),
    timeout_mins: maybe(Type.Union([Type.Integer(), Type.String()])),
    disable_rollback: maybe(Type.Union([Type.Boolean(), Type.String()])),
    tags: maybe(Type.Union([Type.String(), Type.Array(Type.String({ pattern: '^[^,]*$' }))])),
    clear_parameters: maybe(Type.Array(Type.String())),
    converge: maybe(Type.Boolean()),
    adopt_stack_data: maybe(textOrMap),
  },
  { additionalProperties: true },
);
export type StackRequest = Static<typeof StackBody>;

/** Environment sections, which have no effect at the top level of a request. */
const misplaced = ['parameter_defaults', 'resource_registry'];

/** Clients send extra fields, so only misspelled or misplaced ones are refused, not ignored. */
export function refuseMistypedFields(body: StackRequest): void {
  const known = Object.keys(StackBody.properties);
  for (const [name, value] of Object.entries(body)) {
    if (value === null || (typeof value === 'object' && Object.keys(value).length === 0)) continue;
    if (misplaced.includes(name))
      throw badRequest(`Unknown field "${name}": it belongs within "environment"`);
    const hint = misspelling(name, known);
    if (hint !== '') throw badRequest(`Unknown field "${name}"${hint}`);
  }
}

export interface StackOptions {
  readonly timeoutMins: number | undefined;
  readonly rollback: boolean | undefined;
  readonly tags: readonly string[] | undefined;
}

export function stackOptionsFrom({
  timeout_mins: timeout,
  disable_rollback: disable,
  tags,
}: StackRequest): StackOptions {
  return {
    timeoutMins: minutesOf(timeout),
    rollback: disable === undefined || disable === null ? undefined : !isTrue(disable),
    tags: tags === undefined || tags === null ? undefined : tagsFrom(tags),
  };
}

function minutesOf(input: StackRequest['timeout_mins']): number | undefined {
  if (input === undefined || input === null || input === '' || Number(input) === 0)
    return undefined;
  const minutes = Number(input);
  if (Number.isInteger(minutes) && minutes > 0) return minutes;
  throw badRequest(`Invalid timeout value ${input}`);
}

function isTrue(input: string | boolean): boolean {
  const text = String(input).toLowerCase();
  if (text === 'true' || text === 'false') return text === 'true';
  throw badRequest(
    `Unrecognized value "${input}" for "disable_rollback", acceptable values are: true, false`,
  );
}

function tagsFrom(input: string | string[]): string[] {
  // As in Heat, '' is one tag. Terraform sends it, and updates the stack unless it is returned.
  const tags = typeof input === 'string' ? input.split(',') : input;
  const long = tags.find((tag) => tag.length > 80);
  if (long !== undefined) throw badRequest(`Invalid tag, "${long}" is longer than 80 characters`);
  return tags;
}

const nameForm = /^[\p{L}][\p{L}\p{N}_.-]{0,254}$/u;

export function nameFrom(body: StackRequest): string {
  const name = body.stack_name;
  if (name === undefined) throw badRequest('No stack name specified');
  if (nameForm.test(name)) return name;
  throw badRequest(
    `Invalid stack name ${name} must contain only alphanumeric or "_-." characters, must start with alpha and must be 255 characters or less.`,
  );
}
