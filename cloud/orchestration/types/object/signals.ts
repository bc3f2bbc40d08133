/** Swift signals. A handle is an object's temporary URL, and each version of it is a signal. */
import { createHmac } from 'node:crypto';
import { Failure } from '#common';
import { at, isMap, jsonOf, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { actionFailure, refused, resourceNotFoundFailure } from '../entity.ts';
import { integer, mandatory, number, text } from '../schema.ts';
import { done, type Resource, type ResourceType, waiting } from '../type.ts';
import { claim, release } from './ownership.ts';
import { accountOf, callSwift, listVersions, showContainer, versionQuery } from './swift.ts';

const object = 'signal';
const signalsMax = 1_000;
const signalsBytesMax = 2 ** 20;
/** As in Heat, the URL expires in 2038. */
const expires = 2 ** 31 - 61;

export const swiftSignalHandle: ResourceType = {
  name: 'OS::Heat::SwiftSignalHandle',
  properties: {},
  attributes: {
    curl_cli: 'The beginning of a curl command that sends a signal; add --data-binary.',
    endpoint: 'The temporary URL that takes signals by PUT.',
    token: 'Empty: a temporary URL needs no token.',
  },
  secret: { attribute: (name) => name !== 'token', reference: true },
  adopts: false,
  create: async (resource) => {
    const container = `signals-${resource.id}`;
    const key = resource.secretBytes('temp-url', 32).toString('hex');
    const result = await claim(resource, container, {
      'x-container-meta-temp-url-key': key,
      'x-versions-enabled': 'true',
    });
    if (!result.done) return result;
    const shown = await showContainer(resource, container);
    if (shown === undefined) throw resourceNotFoundFailure('container');
    const signed = `PUT\n${expires}\n/v1/${accountOf(resource)}/${container}/${object}`;
    const signature = createHmac('sha256', key).update(signed).digest('hex');
    const query = `temp_url_sig=${signature}&temp_url_expires=${expires}`;
    return done({ data: { endpoint: `${shown.accountUrl}/${container}/${object}?${query}` } });
  },
  remove: async (resource) => {
    const container = resource.physicalId;
    if (container === undefined) return done();
    // The container is purged only if it holds nothing but signals.
    const entries = await listVersions(resource, container, signalsMax);
    const purges = entries.every(({ name }) => name === object);
    return await release(resource, { purges, remedy: 'Delete the objects that are not signals.' });
  },
  check: async (resource) => {
    if ((await showContainer(resource, resource.physicalId ?? '')) === undefined)
      throw resourceNotFoundFailure('container');
    return done();
  },
  reference: ({ data }) => data.endpoint ?? null,
  attribute: async ({ data }, name) => {
    if (name === 'token') return '';
    const endpoint = textOf(data.endpoint ?? '');
    return name === 'endpoint' ? endpoint : `curl -i -X PUT '${endpoint}'`;
  },
};

async function containerOf(resource: Resource): Promise<string> {
  const url = textOf(resource.properties.handle ?? '');
  const [, container, id = ''] = /\/(signals-([^/]+))\/signal\?/.exec(url) ?? [];
  if (container !== undefined && (await resource.dataOf(id))?.endpoint === url) return container;
  throw refused('The handle is not the URL of an OS::Heat::SwiftSignalHandle of this stack');
}

/** The bodies by version id, oldest first. Those in the resource's data are not read again. */
async function bodiesOf(resource: Resource): Promise<Record<string, string>> {
  const container = await containerOf(resource);
  const listed = await listVersions(resource, container, signalsMax + 1);
  const versions = listed.filter(({ name }) => name === object).reverse();
  const bytes = versions.reduce((sum, one) => sum + Number(one.bytes), 0);
  if (versions.length > signalsMax || bytes > signalsBytesMax)
    throw refused(
      `A signal handle takes at most ${signalsMax} signals and ${signalsBytesMax} bytes in total. Send fewer or smaller signals`,
    );
  const known = isMap(resource.data.bodies) ? resource.data.bodies : {};
  const bodies: Record<string, string> = {};
  for (const version of versions) {
    const query = versionQuery(version);
    const body =
      at(known, query) ??
      (await callSwift(resource, { method: 'GET', container, object, query }))?.text;
    if (body !== undefined) bodies[query] = textOf(body);
  }
  return bodies;
}

function parsed(body: string): ValueMap {
  const why = `The signal is not a JSON object: ${body.slice(0, 200)}`;
  let signal: Value;
  try {
    signal = JSON.parse(body || '{}') as Value;
  } catch (cause) {
    throw new Failure('invalid', 'stack-validation', why, { cause, worded: true });
  }
  if (!isMap(signal)) throw refused(why);
  return signal;
}

/** A later signal replaces an earlier one with the same id. */
function signalsIn(bodies: Readonly<Record<string, string>>) {
  const signals = Object.values(bodies).map((body, index) => {
    const { id = index + 1, status = 'SUCCESS', data = null, reason } = parsed(body);
    const text = textOf(reason ?? `Signal ${textOf(id)} received`);
    return [textOf(id), { status, data, reason: text }] as const;
  });
  return new Map(signals);
}

export const swiftSignal: ResourceType = {
  name: 'OS::Heat::SwiftSignal',
  properties: {
    count: integer({ default: 1, constraints: [{ range: { min: 1, max: signalsMax } }] }),
    handle: text(mandatory),
    timeout: number({ ...mandatory, constraints: [{ range: { min: 1, max: 43_200 } }] }),
  },
  attributes: { data: 'The data of the signals by their ids, as JSON text.' },
  adopts: false,
  create: async (resource) => {
    const { count = 1, timeout } = resource.properties;
    const bodies = await bodiesOf(resource);
    const signals = [...signalsIn(bodies).values()];
    const reasons = (status: string) =>
      signals.flatMap((one) => (one.status === status ? [one.reason] : [])).join(';');
    const odd = signals.find(({ status }) => status !== 'SUCCESS');
    if (odd?.status === 'FAILURE') throw actionFailure('wait-condition-failed', reasons('FAILURE'));
    if (odd !== undefined) throw refused(`Unknown status: ${textOf(odd.status)}`);
    const physicalId = resource.physicalName;
    if (signals.length >= Number(count)) return done({ physicalId, data: { bodies } });
    if (resource.nowMs - resource.begunMs > Number(timeout) * 1_000) {
      const received = `${signals.length} of ${textOf(count)} received`;
      const why = signals.length === 0 ? received : `${received} - ${reasons('SUCCESS')}`;
      throw actionFailure('wait-condition-timeout', why);
    }
    const isNews = jsonOf(bodies) !== jsonOf(resource.data.bodies ?? {});
    return waiting({ physicalId, ...(isNews ? { data: { bodies } } : {}) });
  },
  remove: async () => done(),
  attribute: async (resource) => {
    const signals = [...signalsIn(await bodiesOf(resource))];
    const data = Object.fromEntries(signals.map(([id, signal]) => [id, signal.data]));
    return jsonOf(signals.length === 0 ? null : data);
  },
};
