/** `mc admin config set`, `get` and `reset`, for the subsystems that are targets of events. */

import { isFailure } from '#common';
import { kindOf } from '../../notify/targets/address.ts';
import { shownUrl, type TargetDefinition } from '../../notify/targets/definition.ts';
import type { TargetAdmin } from '../../notify/targets/target-admin.ts';
import { type AdminCall, type AdminOperations, plain } from './admin-call.ts';
import { AdminFailure, accessDenied } from './admin-failure.ts';
import { isOn, type KeyMapping, type Keys, keyMappings } from './target-keys.ts';

interface Subsystem extends KeyMapping {
  readonly name: string;
  readonly kind: string;
  readonly isAudit: boolean;
  /** Follows the ID in a target's name, if another subsystem has taken the ID alone. */
  readonly suffix: string;
}

type Definitions = Awaited<ReturnType<TargetAdmin['definitions']>>;

const subsystems: readonly Subsystem[] = Object.entries(keyMappings).flatMap(([kind, mapping]) => [
  { ...mapping, kind, name: `notify_${kind}`, suffix: kind, isAudit: false },
  { ...mapping, kind, name: `audit_${kind}`, suffix: `audit_${kind}`, isAudit: true },
]);

/** Events are always queued on the devices, and retried until they are confirmed. */
const ofQueue = /^(queue_(dir|limit|size)|batch_size|max_retry|retry_interval|comment)$/;
const secretKey = /password|token/;
const hidden = '***';
/** The ID of a target that has none. */
const defaultId = '_';

const configError = (message: string) => new AdminFailure('XMinioConfigError', message);
const applied = { 'x-minio-config-applied': 'true' };
/** A target makes the cloud connect to any address, and can get the audit log of all projects. */
const ofCloud = { action: 'ConfigUpdate', isOfCloud: true } as const;

export const configOperations: AdminOperations = {
  'PUT set-config-kv': {
    ...{ name: 'SetConfigKV', ...ofCloud, parameters: {} },
    ...{ changes: ['target'], encrypts: 'request', headers: applied },
    run: (call) => eachLine(call, setTarget),
  },
  'DELETE del-config-kv': {
    ...{ name: 'DelConfigKV', ...ofCloud, parameters: {} },
    ...{ changes: ['target'], encrypts: 'request', headers: applied },
    run: (call) => eachLine(call, resetTarget),
  },
  'GET get-config-kv': {
    ...{ name: 'GetConfigKV', ...ofCloud, parameters: plain('key') },
    ...{ encrypts: 'response', isText: true },
    run: async (call) => {
      const all = await adminOf(call).definitions();
      const { subsystem, id } = parseName(call.parameter('key'));
      const ids = id === undefined ? idsOf(all, subsystem) : [id];
      const lines = ids.map((one) => lineOf(subsystem, one, getTarget(all, subsystem, one)));
      return `${lines.join('\n') || `${subsystem.name} enable=off`}\n`;
    },
  },
  'GET help-config-kv': {
    ...{ name: 'HelpConfigKV', ...ofCloud, parameters: plain('subSys', 'key', 'env') },
    run: async (call) => helpOf(call.parameter('subSys'), call.parameter('key')),
  },
};

function adminOf({ services: { targetAdmin } }: AdminCall): TargetAdmin {
  if (targetAdmin === undefined) throw accessDenied();
  return targetAdmin;
}

interface Line {
  readonly admin: TargetAdmin;
  readonly subsystem: Subsystem;
  readonly id: string;
  /** What follows the target's name. */
  readonly rest: string;
}

async function eachLine(call: AdminCall, act: (call: AdminCall, line: Line) => Promise<void>) {
  const admin = adminOf(call);
  for (const line of (await call.text()).split('\n').map((one) => one.trim())) {
    if (line === '' || line.startsWith('#')) continue;
    const [name = ''] = line.split(/\s/, 1);
    const { subsystem, id = defaultId } = parseName(name);
    call.audit(id, { subsystem: subsystem.name });
    try {
      await act(call, { admin, subsystem, id, rest: line.slice(name.length) });
    } catch (error) {
      const isRefusal = isFailure(error, 'invalid') || isFailure(error, 'conflict');
      throw isRefusal && !(error instanceof AdminFailure) ? configError(error.sentence) : error;
    }
  }
}

async function setTarget(call: AdminCall, line: Line): Promise<void> {
  const { admin, subsystem, id, rest } = line;
  const { enable = 'on', ...given } = parseKeys(subsystem, rest);
  const all = await admin.definitions();
  const present = findTarget(all, subsystem, id);
  if (!isOn(enable)) return present && (await resetTarget(call, { ...line, rest: '' }));
  const [stored, shown] = [present && subsystem.keysOf(present), shownKeys(subsystem, present)];
  // What `get` has printed stands for what is stored.
  const typed = Object.entries(given).filter(([key, value]) => value !== shown[key]);
  const keys = { ...stored, ...Object.fromEntries(typed) };
  const [required = ''] = Object.keys(subsystem.keys);
  if (!keys[required]) throw configError(`${subsystem.name} needs the key ${required}`);
  const route = subsystem.routeOf(keys);
  if (present !== undefined) return void (await admin.set(present.name, route, { checks: true }));
  const { projectId = '', projectName, domainId } = call.caller.identity;
  const projects = [(domainId === 'default' && projectName) || projectId];
  const use = subsystem.isAudit ? { audit: true } : ({ projects, format: 'minio' } as const);
  const name = all.has(id) ? `${id}:${subsystem.suffix}` : id;
  await admin.set(name, { ...route, ...use }, { checks: true, expects: 'new' });
}

async function resetTarget(call: AdminCall, line: Line): Promise<void> {
  const { admin, subsystem, id, rest } = line;
  const { name, projects, auditSinceUs } = getTarget(await admin.definitions(), subsystem, id);
  if (rest !== '') {
    const emptied = rest.trim().split(/\s+/);
    return await setTarget(call, { ...line, rest: emptied.map((key) => ` ${key}=`).join('') });
  }
  const hasBothUses = projects.length > 0 && auditSinceUs !== undefined;
  if (hasBothUses) await admin.set(name, subsystem.isAudit ? { audit: false } : { projects: [] });
  else await admin.remove(name);
}

/** `SUBSYSTEM` or `SUBSYSTEM:ID`. */
function parseName(text: string): { subsystem: Subsystem; id: string | undefined } {
  const [, name, id] = /^([^:]*)(?::(.+))?$/s.exec(text.trim()) ?? [];
  const subsystem = subsystems.find((one) => one.name === name);
  if (subsystem !== undefined) return { subsystem, id };
  throw new AdminFailure(
    'NotImplemented',
    `This subsystem is not implemented. Pileus serves \`mc admin config\` for notify_ and audit_ with ${Object.keys(keyMappings).join(', ')}. For Redis, see \`pileus target --help\`, and for the rest \`pileus settings --help\`.`,
  );
}

/** A value may have spaces, since `mc` passes on what the shell has unquoted. */
function parseKeys({ name, keys, superseded }: Subsystem, text: string): Keys {
  const pairs = text.matchAll(/\s+([a-z_]+)=(?:"([^"]*)"|'([^']*)'|(.*?))(?=\s+[a-z_]+=|$)|\S+/gs);
  const known: Record<string, string> = {};
  for (const [, key, double, single, bare] of pairs) {
    const value = double ?? single ?? bare ?? '';
    if (key === undefined) throw configError(`Write the keys of ${name} as KEY=VALUE`);
    if (key === 'enable' && !/^(on|off|true|false|yes|no|enabled?|disabled?|0|1)$/i.test(value))
      throw configError('The key enable must be on or off');
    if (key === 'enable' || Object.hasOwn(keys, key)) known[key] = value;
    else if (!ofQueue.test(key) && !superseded.includes(key) && !/^(|off|0)$/.test(value))
      throw configError(
        `${name} does not support the key ${key.slice(0, 40)}. Use ${Object.keys(keys).join(', ')}, or \`pileus target add\`, which also takes certificates and credentials files`,
      );
  }
  return known;
}

function belongsTo({ url, projects, auditSinceUs }: TargetDefinition, subsystem: Subsystem) {
  const hasUse = subsystem.isAudit ? auditSinceUs !== undefined : projects.length > 0;
  return hasUse && kindOf(url) === subsystem.kind;
}

const idsOf = (all: Definitions, subsystem: Subsystem): string[] =>
  [...all].flatMap(([name, { definition }]) =>
    belongsTo(definition, subsystem) ? name.replace(`:${subsystem.suffix}`, '') : [],
  );

function findTarget(all: Definitions, subsystem: Subsystem, id: string) {
  for (const name of [`${id}:${subsystem.suffix}`, id]) {
    const definition = all.get(name)?.definition;
    if (definition !== undefined && belongsTo(definition, subsystem))
      return { ...definition, name };
  }
  return undefined;
}

function getTarget(all: Definitions, subsystem: Subsystem, id: string) {
  const target = findTarget(all, subsystem, id);
  if (target !== undefined) return target;
  throw configError(`there is no target \`${id}\` for subsystem \`${subsystem.name}\``);
}

function shownKeys(subsystem: Subsystem, target: TargetDefinition | undefined): Keys {
  if (target === undefined) return {};
  const keys = subsystem.keysOf({ ...target, url: shownUrl(target) });
  return Object.fromEntries(
    Object.keys(subsystem.keys).map((key) => [
      key,
      keys[key] && secretKey.test(key) ? hidden : (keys[key] ?? ''),
    ]),
  );
}

function lineOf(subsystem: Subsystem, id: string, target: TargetDefinition): string {
  const pairs = Object.entries(shownKeys(subsystem, target)).map(([key, value = '']) =>
    /\s/.test(value) ? `${key}="${value}"` : `${key}=${value}`,
  );
  return [id === defaultId ? subsystem.name : `${subsystem.name}:${id}`, ...pairs].join(' ');
}

function helpOf(name: string, onlyKey: string) {
  const describe = ({ isAudit, kind }: Subsystem) =>
    `send ${isAudit ? 'the audit log' : 'bucket notifications'} to ${kind} targets`;
  if (name === '') {
    const keysHelp = subsystems.map((one) => ({
      key: one.name,
      description: describe(one),
      multipleTargets: true,
    }));
    return { subSys: '', description: '', multipleTargets: false, keysHelp };
  }
  const { subsystem } = parseName(name);
  const keysHelp = Object.entries(subsystem.keys)
    .map(([key, description], at) => ({ key, description, optional: at > 0, type: 'string' }))
    .filter(({ key }) => onlyKey === '' || key === onlyKey);
  const description = describe(subsystem);
  return { subSys: subsystem.name, description, multipleTargets: true, keysHelp };
}
