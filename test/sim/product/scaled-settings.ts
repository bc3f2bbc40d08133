/** Scales the intervals and limits of the data plane, each by up to a hundred either way. */
import type { Random } from '#common';
import { settingsSections } from '#server/settings';
import { between } from './draws.ts';

/** By `section.name`. */
export type SettingValues = Record<string, string | number | boolean>;

const sections = [
  'cloud',
  'storage',
  'cluster',
  'wire',
  'replicator',
  'proxy',
  's3',
  'gateway',
] as const;

/** They decide the layout, or which requests are valid, and not when work is done. */
const unscaled =
  /^cloud\.(devices|replicas|partPower|workers|workerCycleMs)$|\.(header|object|document|import|convert|iscsi|token|httpWorkers|lifecycleDayS|clockSkew|clockGap)|(onnections|andshakes|napshots|Volumes)Max$/;

/**
 * A deadline below the simulated latencies fails every request, and a shorter poll only multiplies
 * the cost of a seed.
 */
const floors: readonly (readonly [RegExp, number])[] = [
  [/TimeoutMs$|handshakeMs$|keepaliveMs$|leaseMs$|(body|send)IdleMs$/, 1500],
  [/EveryMs$|upkeepIdleMs$|heartbeatMs$|reconnectMsMax$/, 500],
];

/** The sizes of files, blobs and buffers. Small ones let little data reach every code path. */
const isSize = (name: string) =>
  /Bytes/.test(name) && !/InFlight|pending|waiting|inFlight|Lag/.test(name);

export function drawSettings(random: Random): { scaled: SettingValues; hasDefaultLimits: boolean } {
  const kind = random.below(10);
  // Three seeds in ten keep the defaults, and two change only the sizes.
  const share = kind < 5 ? 0 : kind < 8 ? 0.15 : 0.6;
  const shrinksSizes = kind === 3 || kind === 4 || (kind >= 5 && random.below(3) > 0);
  const hurries = kind >= 5 && random.below(2) === 0;
  const scaled: SettingValues = {};
  for (const section of sections)
    for (const [key, declared] of Object.entries(settingsSections[section])) {
      const name = `${section}.${key}`;
      if (declared.type !== 'integer' || declared.default <= 0 || unscaled.test(name)) continue;
      const isLong = /Ms(Max)?$/.test(name) && declared.default >= 20_000;
      const isSmall = isSize(name) ? shrinksSizes : hurries && isLong;
      if (!isSmall && random.unit() >= share) continue;
      const factor = between(random, 0.01, isSmall ? 0.05 : 100);
      const unit = isSize(name) && declared.default >= 2 ** 20 ? 4096 : 1;
      const least = floors.find(([pattern]) => pattern.test(name))?.[1] ?? 1;
      const value = Math.max(
        declared.min,
        least,
        Math.round((declared.default * factor) / unit) * unit,
      );
      scaled[name] = Math.min(declared.max, value);
    }
  return { scaled, hasDefaultLimits: kind < 5 };
}

/** Pileus refuses to start with these. */
export function resolveContradictions(values: SettingValues): void {
  // The smallest disk has 4 GiB, and would be full from the start.
  if (Number(values['storage.reserveBytes']) > 2 ** 31) values['storage.reserveBytes'] = 2 ** 31;
  const { replicator, proxy } = settingsSections;
  const graceMs = Number(values['replicator.orphanGraceMs'] ?? replicator.orphanGraceMs.default);
  if (2 * Number(values['proxy.bodyDurationMsMax'] ?? proxy.bodyDurationMsMax.default) > graceMs)
    values['proxy.bodyDurationMsMax'] = Math.floor(graceMs / 2);
}
