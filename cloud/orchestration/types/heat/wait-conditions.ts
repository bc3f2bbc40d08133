/** Wait conditions. A handle receives signals, and a condition waits until there are enough. */
import { badRequest } from '../../template/problem.ts';
import { at, isMap, jsonOf, mapIn, textOf } from '../../template/value.ts';
import type { Value } from '../../template/value-types.ts';
import { actionFailure, refused } from '../entity.ts';
import { inPlace, integer, mandatory, number, text } from '../schema.ts';
import { done, type ResourceType, waiting } from '../type.ts';

const signalsMax = 1_000;
const signalKeys = ['data', 'reason', 'status', 'id'];

export const waitConditionHandle: ResourceType = {
  name: 'OS::Heat::WaitConditionHandle',
  properties: { signal_transport: text({ default: 'TOKEN_SIGNAL' }) },
  attributes: {
    curl_cli:
      'Convenience attribute, provides curl CLI command prefix, which can be used for signalling handle completion or failure.',
    endpoint: 'Endpoint/url which can be used for signalling handle.',
    signal:
      'JSON serialized map that includes the endpoint, token and/or other attributes the client must use for signalling this handle.',
    token: 'Token for stack-user which can be used for signalling handle.',
  },
  secret: { attribute: (name) => name !== 'endpoint' },
  create: async (resource) => done({ physicalId: resource.physicalName, data: { signals: {} } }),
  remove: async () => done(),
  reference: (resource) => resource.id,
  attribute: async (resource, name) => {
    const { url, token, guestUrl } = resource.signalling();
    if (name === 'token') return token;
    if (name === 'endpoint') return url;
    if (name === 'signal') return jsonOf({ endpoint: url, token });
    return `curl -i -X POST -H 'Content-Type: application/json' -H 'Accept: application/json' ${guestUrl}`;
  },
  signal: (data, details) => {
    const signals = mapIn(data.signals);
    const number = Object.keys(signals).length + 1;
    const body = isMap(details) ? details : {};
    const status = at(body, 'status') ?? 'SUCCESS';
    const odd = Object.keys(body).find((key) => !signalKeys.includes(key));
    if (odd !== undefined || (status !== 'SUCCESS' && status !== 'FAILURE'))
      throw badRequest('Metadata format invalid');
    if (number > signalsMax)
      throw badRequest(
        `A wait condition handle takes at most ${signalsMax} signals. Use another handle`,
      );
    const reason = textOf(at(body, 'reason') ?? `Signal ${number} received`);
    const id = textOf(at(body, 'id') ?? number);
    const signal = { status, reason, data: at(body, 'data') ?? null };
    return {
      data: { ...data, signals: { ...signals, [id]: signal } },
      reason: `status:${status} reason:${reason}`,
    };
  },
};

export const waitCondition: ResourceType = {
  name: 'OS::Heat::WaitCondition',
  properties: {
    count: integer({ ...inPlace, default: 1, constraints: [{ range: { min: 1 } }] }),
    handle: text(mandatory),
    timeout: number({ ...mandatory, constraints: [{ range: { min: 1, max: 43_200 } }] }),
  },
  attributes: {
    data: 'JSON string containing data associated with wait condition signals sent to the handle.',
  },
  create: async (resource) => {
    const { handle, count, timeout } = resource.properties;
    const data = await resource.dataOf(textOf(handle ?? ''));
    if (data === undefined)
      throw refused('The handle property must refer to a wait condition handle of this stack');
    const signals = Object.values(mapIn(data.signals)).filter(isMap);
    const failures = signals.filter((signal) => signal.status === 'FAILURE');
    if (failures.length > 0)
      throw actionFailure(
        'wait-condition-failed',
        failures.map((one) => textOf(one.reason ?? '')).join(';'),
      );
    if (signals.length >= Number(count)) return done({ physicalId: resource.physicalName });
    if (resource.nowMs - resource.begunMs > Number(timeout) * 1000)
      throw actionFailure(
        'wait-condition-timeout',
        `${signals.length} of ${textOf(count ?? 1)} received`,
      );
    return waiting({ physicalId: resource.physicalName });
  },
  update: async () => done(),
  remove: async () => done(),
  attribute: async (resource) => {
    const data = await resource.dataOf(textOf(at(resource.properties, 'handle') ?? ''));
    const all = Object.entries(mapIn(data?.signals)).map(([id, signal]): [string, Value] => [
      id,
      (isMap(signal) ? at(signal, 'data') : null) ?? null,
    ]);
    return jsonOf(Object.fromEntries(all));
  },
};
