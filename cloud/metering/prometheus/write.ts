/** Remote write: series of others, kept as metrics of the project. What shares its labels is one resource, whose measures lie together. */
import { createHash } from 'node:crypto';
import type { Route } from '#cloud/api';
import { type MeteringCaller, projectCreatorOf, type Request, route } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid, meteringFailure } from '../failures.ts';
import { Recorder } from '../monitors/recorder.ts';
import { keyOf, nameLabel, nameless } from '../promql/series.ts';
import { resourceIdOf } from '../resources/resource-rows.ts';
import { timeUsMax } from '../store/parts.ts';
import { labelledType } from './labelled.ts';
import { type WrittenSeries, writtenIn } from './write-request.ts';

const bytesMax = 8 * 2 ** 20;
const labelsMax = 4_096;
const writesAtOnce = 16;

export function writeRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const recorder = new Recorder(core);
  return [['/v1/prometheus/write', 202] as const, ['/prometheus/api/v1/write', 204] as const].map(
    ([path, status]) =>
      route({
        ...{ method: 'POST', path, policy: 'create metric' },
        ...{ body: 'stream', bodyBytesMax: bytesMax },
        handle: async (request) => {
          await keep(core, recorder, request);
          return { status };
        },
      }),
  );
}

/** As the protocol allows, valid samples are stored even when others in the request are refused: a sender does not repeat a 400. */
async function keep(core: MeteringCore, recorder: Recorder, request: Request): Promise<void> {
  const creator = projectCreatorOf(request);
  checkProtocol(request);
  const parts: Uint8Array[] = [];
  if (request.body === undefined) throw meteringFailure('body-invalid');
  for await (const part of request.body as AsyncIterable<Uint8Array>) parts.push(part);
  const checked = writtenIn(Buffer.concat(parts)).map(check);
  const written = checked.filter(({ samples }) => samples.length > 0);
  const groups = [...Map.groupBy(written, ({ key }) => key)].map(([key, series]) => ({
    id: createHash('sha256').update(key).digest('hex'),
    series,
  }));
  await recorder.refresh(groups.map(({ id }) => resourceIdOf(id, creator)));
  const nowUs = core.nowUs();
  for (let at = 0; at < groups.length; at += writesAtOnce)
    await Promise.all(
      groups.slice(at, at + writesAtOnce).map(async ({ id, series }) => {
        const sample = {
          ...{ id, type: labelledType, projectId: creator.projectId, userId: creator.userId },
          attributes: { labels: JSON.stringify(nameless(series[0]?.labels ?? {})) },
          meters: series.map(({ labels }) => ({
            name: labels[nameLabel] ?? '',
            unit: '',
            value: 0,
          })),
        };
        await recorder.keep(sample, { creator, nowUs, measures: series.map(measuresOf) });
      }),
    );
  const refused = checked.filter(({ problem }) => problem !== undefined);
  const [first] = refused;
  if (first !== undefined)
    throw invalid(
      `Samples of ${refused.length} series were refused, and all others stored. Series ${JSON.stringify(first.labels).slice(0, 200)}: ${first.problem?.slice(0, 200)}`,
    );
}

function checkProtocol({ headers }: Request): void {
  const refuse = (why: string) => meteringFailure('write-protocol-unsupported', { why });
  const message = /;\s*proto="?([^";\s]*)/i.exec(headers['content-type'] ?? '')?.[1];
  if (message !== undefined && message !== 'prometheus.WriteRequest')
    throw refuse(
      `The message ${message.slice(0, 64)} is not supported; send prometheus.WriteRequest (remote write 1.0)`,
    );
  const encoding = headers['content-encoding'] || 'snappy';
  if (encoding.toLowerCase() !== 'snappy')
    throw refuse(`The encoding ${encoding.slice(0, 64)} is not supported; send snappy`);
}

interface Checked extends WrittenSeries {
  /** Of its labels without the name. */
  readonly key: string;
  readonly problem: string | undefined;
}

/** Leaves the samples that can be stored. */
function check(series: WrittenSeries): Checked {
  const { labels } = series;
  const key = keyOf(nameless(labels));
  const labelProblem = series.labelProblem ?? limitProblem(labels[nameLabel] ?? '', key);
  if (labelProblem !== undefined) return { labels, key, samples: [], problem: labelProblem };
  const samples = series.samples.filter(({ timeMs }) => timeMs * 1_000 <= timeUsMax);
  const problem =
    samples.length < series.samples.length
      ? 'a timestamp is out of bounds; send milliseconds since 1970'
      : series.hasHistograms
        ? 'native histograms are not supported; send classic ones'
        : undefined;
  return { labels, key, samples, problem };
}

function limitProblem(name: string, key: string): string | undefined {
  if (name === '' || name.includes('/') || name.includes('\0'))
    return `it needs a label ${nameLabel} without "/" or NUL`;
  return key.length > labelsMax ? `labels have ${labelsMax} characters at most` : undefined;
}

const measuresOf = ({ samples }: WrittenSeries) =>
  samples.map(({ timeMs, value }) => ({ timeUs: timeMs * 1_000, value }));
