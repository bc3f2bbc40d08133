/** The records of the request log as text. */
import { renderBytes } from '#common/amounts';
import { byLifecycle } from '#proxy/request-log/blocks';
import { renderFields } from '../table.ts';
import type { FoundRequest, Source } from './merged-logs.ts';

export const renderMs = (ms: number): string =>
  ms >= 1_000 ? `${(ms / 1_000).toFixed(1)} s` : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;

export const requestHeadings = [
  ...['when', 'id', 'user', 'key', 'from', 'status', 'in', 'out', 'took', 'waited for'],
  ...['action', 'object'],
];

/** A line for the request, and one for each further object. */
export function rowsOf(one: FoundRequest): string[][] {
  const { time, id, key, address, action, method, others = [] } = one;
  const sizes = [one.received_bytes, one.sent_bytes].map(renderBytes);
  const head = [
    time,
    id || '-',
    callerOf(one),
    key || '-',
    address || '-',
    statusOf(one),
    ...sizes,
  ];
  const timing = [renderMs(one.total_ms), mainWait(one)];
  const blank = [...head, ...timing].map(() => '');
  const named = withEffects(one);
  return [
    [...head, ...timing, action || method, named(objectOf(one))],
    ...others.map(([does, bucket, object]) => [...blank, does, named(`${bucket}/${object}`)]),
  ];
}

const effects = {
  destroyed: 'destroyed version',
  'marker-added': 'added delete marker',
  'marker-removed': 'removed delete marker',
};

/** Adds to an object's name what the request did to its versions, once for each name. */
function withEffects({ deletions = [] }: FoundRequest): (name: string) => string {
  const byName = Map.groupBy(deletions, ([, bucket, object]) => `${bucket}/${object}`);
  return (name) => {
    const done = byName.get(name)?.map(([did, , , version]) => `${effects[did]} ${version}`);
    byName.delete(name);
    return done === undefined ? name : `${name} (${done.join(', ')})`;
  };
}

export const renderRequest = (one: FoundRequest): string =>
  renderFields({
    id: one.id,
    ended: one.time,
    machine: one.machine || undefined,
    request: `${one.action || one.method} ${objectOf(one)} (${one.api}, ${one.method})`,
    also: one.others?.map(([does, bucket, object]) => `${does} ${bucket}/${object}`).join(', '),
    versions: one.deletions
      ?.map(([did, bucket, object, version]) => `${effects[did]} ${version} of ${bucket}/${object}`)
      .join(', '),
    status: statusOf(one),
    because: one.reason,
    user: callerOf(one),
    key: one.key || undefined,
    session: one.session,
    from: one.address || undefined,
    received: renderBytes(one.received_bytes),
    sent: renderBytes(one.sent_bytes),
    took: `${renderMs(one.total_ms)}; the response began after ${renderMs(one.response_ms)}`,
    'waited for the client': renderMs(one.client_ms),
    'waited in the queue': renderMs(one.queue_ms),
    'slowest device': one.device ? `${renderMs(one.device_ms)} (${one.device})` : 'none was slow',
  });

const statusOf = ({ status, is_aborted }: FoundRequest) =>
  `${status}${is_aborted ? ' aborted' : ''}`;

const objectOf = ({ bucket, object, path = '-' }: FoundRequest) =>
  bucket === '' ? path : `${bucket}/${object}`;

function callerOf(one: FoundRequest): string {
  const { user, user_id, project, project_id, is_signed_link } = one;
  if (one.api === byLifecycle) return 'lifecycle rule';
  if (user === '' && user_id === '') return is_signed_link ? 'signed link' : 'anonymous';
  return `${project || project_id}:${user || user_id}`;
}

/** The longest wait, if it explains much of the request's time. */
function mainWait({ client_ms, queue_ms, device_ms, device, total_ms }: FoundRequest): string {
  const ms = Math.max(client_ms, queue_ms, device_ms);
  if (ms < 1 || ms < total_ms / 4) return '-';
  return `${ms === client_ms ? 'client' : ms === queue_ms ? 'queue' : device} ${renderMs(ms)}`;
}

/** Since when the logs have every request, and what is missing from them. */
export function renderCoverage(sources: readonly Source[]): string[] {
  const machines = Map.groupBy(sources, ({ machine }) => machine);
  return [...machines].flatMap(([machine, streams]) => {
    const failure = streams.find((one) => one.failure !== undefined)?.failure;
    if (failure !== undefined) return [`The requests to ${machine} are missing: ${failure}`];
    const log = machine === '' ? 'The log' : `The log of ${machine}`;
    const reaches = streams.flatMap(({ stream, oldestMs }) =>
      oldestMs === undefined ? [] : [`${new Date(oldestMs).toISOString()} (${stream})`],
    );
    const dropped = streams.reduce((sum, one) => sum + one.dropped, 0);
    return [
      reaches.length === 0 ? `${log} is empty.` : `${log} reaches back to ${reaches.join(', ')}.`,
      ...(dropped === 0 ? [] : [`${log} lacks ${dropped} requests: its disk was full or slow.`]),
    ];
  });
}
