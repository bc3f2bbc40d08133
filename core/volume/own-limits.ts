/** The limits that a user asks for a new volume. */
import type { EngineQos } from './engine.ts';

/**
 * These limits never exceed the type's limits, for which the gateway adds the fixed part to the
 * part per GiB.
 */
export function tightened(
  qos: EngineQos,
  own: Pick<EngineQos, 'iops' | 'bytesPerS'> | undefined,
  sizeGib: number,
): EngineQos {
  const limits = { ...qos };
  for (const name of ['iops', 'bytesPerS'] as const) {
    const wanted = own?.[name];
    const allowed = (qos[name] ?? 0) + (qos[`${name}PerGib`] ?? 0) * sizeGib;
    if (wanted === undefined || (allowed > 0 && allowed <= wanted)) continue;
    limits[name] = wanted;
    delete limits[`${name}PerGib`];
  }
  return limits;
}
