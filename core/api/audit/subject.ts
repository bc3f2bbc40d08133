/**
 * What a request does, and to which resource. The route's path says both, because the OpenStack
 * APIs share their conventions: `/volumes/:volume_id/action`, `/routers/:id/add_router_interface`.
 */
import { inWords } from '#common/audit/audit-record';
import type { Caller, Route } from '../routes.ts';

/** A resource in a request's path. */
export interface Addressed {
  readonly type: string;
  readonly id: string;
  readonly name?: string | undefined;
}

export interface AuditSubject {
  readonly action: string;
  readonly description: string;
  /** Outermost first. */
  readonly addressed: readonly Addressed[];
  /** The type of the resource that the request creates. */
  readonly creates: string | undefined;
}

type Declared = Pick<Route<Caller>, 'method' | 'path' | 'policy'>;

/** Routes whose paths do not say what they do. */
const described: Readonly<Record<string, string>> = {
  'POST /v3/auth/tokens': 'log in',
  'DELETE /v3/auth/tokens': 'revoke token',
  'POST /v3/ec2tokens': 'log in with an access key',
  'POST /v3/OS-OAUTH2/token': 'log in with OAuth 2',
  'POST /v3/OS-FEDERATION/identity_providers/:idp_id/protocols/:protocol_id/auth':
    'log in through an identity provider',
  'POST /v1/prometheus/write': 'write measures',
  'POST /prometheus/api/v1/write': 'write measures',
  'POST /v1/cloud/keys/suspend': 'suspend access key',
  'POST /v1/cloud/keys/resume': 'resume access key',
  'POST /v1/cloud/disks': 'add disks',
  'POST /v1/cloud/ring/apply': 'change ring',
  'PUT /v3/groups/:group_id/users/:user_id': 'add user to group',
  'DELETE /v3/groups/:group_id/users/:user_id': 'remove user from group',
};

/** Types whose collections are not named by their plural. */
const types: Readonly<Record<string, string>> = {
  ec2: 'EC2 credential',
  floatingips: 'floating IP',
  loadbalancers: 'load balancer',
  healthmonitors: 'health monitor',
  implies: 'implied role',
  chassis: 'chassis',
  metric: 'metric',
  resource: 'resource',
  types: 'volume type',
  'os-volume-transfer': 'volume transfer',
};

/** The last segments that name an action instead of a part of the resource. */
const verbs =
  /^(abandon|accept|add|apply|associate|cancel|cleanup|correct|create|deactivate|delete|disassociate|empty|failover|import|inject|insert|onboard|pause|reactivate|remove|restore|resume|signal|stage|undo|update|verify)( |$)/;

/** A key below one of these names a part of the resource, not another resource. */
const parts = /^(tags|metadata|(os-)?extra_specs|group_specs|traits|config|encryption)$/;

const versions = /^(v\d[\d.]*|OS-(?!EC2).*|inherited_to_projects)$/;

function typeOf(segment: string): string {
  const words = inWords(segment);
  const known = [segment, words].find((key) => Object.hasOwn(types, key));
  if (known !== undefined) return types[known] ?? words;
  return words
    .replace(/ies$/, 'y')
    .replace(/sses$/, 'ss')
    .replace(/(?<![su])s$/, '');
}

export function auditSubjectOf(
  route: Declared,
  params: Readonly<Record<string, string>>,
  body: unknown,
): AuditSubject {
  const { addressed, tail } = parsePath(route.path, params);
  const type = addressed.at(-1)?.type ?? '';
  const ruled = route.policy !== 'public' && route.policy !== 'any-token';
  const line = `${route.method} ${route.path}`;
  const action = ruled ? route.policy : line;
  const say = (...words: string[]) => words.filter((word) => word !== '').join(' ');
  const subject = { action, addressed, creates: undefined };
  const last = tail.at(-1);
  if (Object.hasOwn(described, line)) return { ...subject, description: described[line] ?? '' };
  if (last === 'action' || last === 'actions') {
    // The route's own rule only checks that the caller sees the resource.
    const verb = Object.keys(isObject(body) ? body : {})[0]?.slice(0, 64) ?? 'change';
    const of = tail.length > 1 ? typeOf(tail.at(-2) ?? '') : type;
    const description = phraseOf(inWords(verb), of);
    return { ...subject, action: `${of.replaceAll(' ', '_')}:${verb}`, description };
  }
  const verb = route.method === 'DELETE' ? 'delete' : 'update';
  if (last === undefined) {
    const isGrant = type === 'role' && (addressed.length > 1 || route.path.includes('/system/'));
    const granting = route.method === 'DELETE' ? 'revoke' : 'grant';
    return { ...subject, description: say(isGrant ? granting : verb, type) };
  }
  const words = inWords(last);
  if (verbs.test(words)) {
    const of = type === '' ? typeOf(tail.at(-2) ?? '') : type;
    return { ...subject, description: phraseOf(words, of) };
  }
  const isPlural = typeOf(last) !== words && !parts.test(last) && last !== 'measures';
  if (
    route.method === 'POST' &&
    (isPlural || (type === '' && last !== 'measures') || last === 'metric')
  )
    return { ...subject, description: `create ${typeOf(last)}`, creates: typeOf(last) };
  return {
    ...subject,
    description: say(verb, words.startsWith(type) ? '' : type, ...tail.map(inWords)),
  };
}

/** `stop server`, `add subports to trunk`, `reset status of volume`. */
function phraseOf(words: string, type: string): string {
  if (words.includes(type)) return words;
  if (!words.includes(' ') || words === 'force delete') return `${words} ${type}`;
  const link = /^(add|insert) /.test(words) ? 'to' : words.startsWith('remove ') ? 'from' : 'of';
  return `${words} ${link} ${type}`;
}

/** The resources that the parameters name, and the segments after the last parameter. */
function parsePath(path: string, params: Readonly<Record<string, string>>) {
  const addressed: Addressed[] = [];
  let tail: string[] = [];
  let previous = '';
  for (const segment of path.split('/').filter((each) => each !== '' && !versions.test(each))) {
    const parameter = /^:(\w+)/.exec(segment)?.[1];
    if (parameter === undefined) tail.push(segment);
    else if (addressed.length === 0 || !parts.test(tail.at(-1) ?? '')) {
      // A parameter of this name is a secret.
      const id = parameter === 'token' ? '' : (params[parameter] ?? '');
      const collection = tail.at(-1);
      const outer = addressed.at(-1);
      if (collection !== undefined) addressed.push({ type: typeOf(collection), id });
      // A second parameter for one resource. A parameter without any resource is the project ID at
      // the start of a path.
      else if (outer !== undefined)
        addressed.splice(-1, 1, {
          type: outer.type,
          id,
          name: previous.endsWith('_name') ? outer.id : undefined,
        });
      tail = [];
      previous = parameter;
    }
  }
  return { addressed, tail };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !Buffer.isBuffer(value)
  );
}

/** Users choose the keys of these fields, so no key says that its value is harmless. */
const freeForm =
  /^(parameters|environment|files|template|meta|metadata|extra_specs|config|weights)$/;

/** The fields of a body, without an envelope such as `{"volume": …}`. */
function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  if (!isObject(body)) return {};
  const [key = '', inner] = Object.entries(body)[0] ?? [];
  if (!isObject(inner) || freeForm.test(key) || Object.values(body).some(isScalar)) return body;
  return inner;
}

const isScalar = (value: unknown): boolean => typeof value !== 'object';
const textOf = (value: unknown) => (typeof value === 'string' && value !== '' ? value : undefined);

/** The only fields, besides booleans and quotas, whose values are recorded. */
const shown =
  /^(name|access_key|container|project|user|iam|role|right|visibility|status|state|member|tenant|target_tenant|action|direction|protocol|remote_ip_prefix|host|zone|paths?|remove|retire|weights|replicas|month|amount|flavorRef|vcpus|ram|disk|port_range_m(in|ax)|new_size|size|(user|project|domain|image|volume|snapshot|backup|network|subnet|port|security_group|object|trustee_user)_id)$/;

export interface Outcome {
  readonly body: unknown;
  /** Undefined if the request failed. */
  readonly reply: unknown;
}

export function resourceOf({ addressed, creates }: AuditSubject, { body, reply }: Outcome) {
  const given = fieldsOf(body);
  const made = fieldsOf(reply);
  const reference = textOf(made.secret_ref ?? made.container_ref ?? made.order_ref);
  const main =
    creates === undefined
      ? addressed.at(-1)
      : {
          type: creates,
          id: textOf(made.id ?? made.uuid ?? made.access) ?? reference?.split('/').at(-1),
          name: textOf(made.name ?? made.device) ?? textOf(given.name) ?? textOf(given.stack_name),
        };
  const parents = creates === undefined ? addressed.slice(0, -1) : addressed;
  const details = new Map(parents.map(({ type, id, name }) => [type, name ?? id]));
  const others: string[] = [];
  for (const [key, value] of Array.isArray(body) ? patchedBy(body) : Object.entries(given)) {
    const isLimit = typeof value === 'number' && main?.type.includes('quota') === true;
    const isShown = typeof value === 'boolean' || isLimit || shown.test(key);
    const text = isShown ? valueText(key, value) : undefined;
    if (text === undefined) others.push(key);
    else if (value !== main?.name) details.set(key, text);
  }
  if (main?.type === 'credential') {
    // The credential's ID is a digest, and its blob is secret.
    const access = /"access": ?"([!#-[\]-~]{1,128})"/.exec(textOf(made.blob) ?? '')?.[1];
    if (access !== undefined) details.set('access_key', access).set('type', String(made.type));
  }
  if (creates === undefined && others.length > 0) details.set('fields', others.join(','));
  return {
    resourceType: main?.type,
    resourceId: main?.id || undefined,
    resourceName: main?.name,
    details: Object.fromEntries(details),
  };
}

/** Undefined for a nested value, which may hold anything. */
function valueText(key: string, value: unknown): string | undefined {
  if (isScalar(value)) return String(value);
  if (Array.isArray(value)) return value.every(isScalar) ? value.join(', ') : undefined;
  if (key !== 'weights' || !isObject(value)) return undefined;
  return Object.entries(value)
    .map(([device, weight]) => `${device}=${Number(weight)}`)
    .join(', ');
}

/** The user whom a login names, so that the record of a refused login has the name too. */
export function claimedBy(body: unknown) {
  const { identity } = fieldsOf(body);
  const { password, totp, application_credential: credential } = isObject(identity) ? identity : {};
  const byUser = [password, totp].find(isObject)?.user;
  const named = [byUser, credential].find(isObject);
  if (named === undefined) return {};
  const resourceType = named === byUser ? 'user' : 'application credential';
  return { resourceType, resourceId: textOf(named.id), resourceName: textOf(named.name) };
}

/** The changes of a JSON patch. */
function patchedBy(operations: readonly unknown[]): [string, unknown][] {
  return operations.flatMap((each): [string, unknown][] =>
    isObject(each) && typeof each.path === 'string'
      ? [[each.path.slice(1), each.value ?? null]]
      : [],
  );
}
