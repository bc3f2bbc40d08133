/** Loads the operator's monitors from `monitors/` in the data folder (docs/user/metering.md). */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, messageOf, systemClock, unlessLate } from '#common';
import type { Monitor, Sample } from './monitor.ts';

const Shape = Type.Object({
  name: Type.String({ minLength: 1, maxLength: 255, pattern: '^[^/]+$' }),
  unit: Type.String({ maxLength: 31 }),
  everySeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 86_400 })),
});

const Readings = Type.Union([Type.Number(), Type.Record(Type.String(), Type.Number())]);

const usualSeconds = 60;
const alone = 'sensors';

/** The samples belong to `projectId`. A missing folder means no monitors. */
export async function plugInMonitors(folder: string, projectId: string | null): Promise<Monitor[]> {
  if (!fs.existsSync(folder)) return [];
  const files = fs.readdirSync(folder).filter((file) => /\.(m?js|ts)$/.test(file));
  return await Promise.all(files.sort().map((file) => monitorOf(join(folder, file), projectId)));
}

async function monitorOf(path: string, projectId: string | null): Promise<Monitor> {
  const module: { readonly default?: unknown } = await import(pathToFileURL(path).href).catch(
    (cause: unknown) => {
      const why = `${path} cannot be loaded: ${messageOf(cause)}`;
      throw new Failure('invalid', 'bad-monitor', why, { cause });
    },
  );
  const given = module.default;
  const read: unknown =
    typeof given === 'object' && given !== null ? Reflect.get(given, 'read') : undefined;
  if (!Value.Check(Shape, given) || typeof read !== 'function')
    throw new Failure(
      'invalid',
      'bad-monitor',
      `${path} must export a monitor by default: name, unit, read`,
    );
  const { name, unit, everySeconds = usualSeconds } = given;
  return {
    name,
    everySeconds,
    tellsAll: [],
    look: async function* (signal): AsyncIterable<Sample> {
      const readings: unknown = await readInTime(
        name,
        Math.max(everySeconds, usualSeconds),
        (deadline) => Reflect.apply(read, given, [{ signal: AbortSignal.any([signal, deadline]) }]),
      );
      if (!Value.Check(Readings, readings))
        throw new Failure(
          'invalid',
          'bad-reading',
          `The monitor ${name} did not return a number. Correct its read function`,
        );
      const byPlace = typeof readings === 'number' ? { [alone]: readings } : readings;
      for (const [id, value] of Object.entries(byPlace))
        yield { type: 'generic', id, projectId, meters: [{ name, unit, value }] };
    },
  };
}

/** Also ends a reading that ignores its signal, so that the next one can start. */
async function readInTime(
  name: string,
  seconds: number,
  read: (deadline: AbortSignal) => unknown,
): Promise<unknown> {
  const deadline = new AbortController();
  const reading = (async () => ({ value: await read(deadline.signal) }))();
  const result = await unlessLate(systemClock, seconds * 1_000, reading);
  if (result !== undefined) return result.value;
  deadline.abort();
  throw new Failure(
    'unreachable',
    'bad-reading',
    `The monitor ${name} returned no reading within ${seconds} s. Check its data source`,
  );
}
