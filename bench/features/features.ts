/** The rows of `bench features`, in running order. */
import { bucketRows } from './bucket-rows.ts';
import { commandRows } from './command-rows.ts';
import { iscsiRows } from './iscsi-rows.ts';
import { objectRows } from './object-rows.ts';
import { openStackRows } from './openstack-rows.ts';
import { swiftRows } from './swift-rows.ts';
import { type Feature, kib, mib, type Sizes } from './trial.ts';
import { uploadRows } from './upload-rows.ts';
import { volumeRows } from './volume-rows.ts';

export interface Planned {
  readonly name: string;
  readonly clients: number;
  readonly feature: Feature;
  readonly value: number;
}

interface Selection extends Sizes {
  readonly only?: RegExp;
  readonly clients: readonly number[];
}

const groups = [
  objectRows,
  uploadRows,
  swiftRows,
  volumeRows,
  iscsiRows,
  [...bucketRows, ...commandRows],
  openStackRows,
];

/** Within a group the first values come first, so that buckets and resources are only added. */
export function planRows(selection: Selection): Planned[] {
  const planned = groups.flatMap((features) =>
    features
      .flatMap((feature) =>
        valuesOf(feature, selection).map((value, at) => ({ feature, value, at })),
      )
      .sort((one, other) => one.at - other.at),
  );
  return planned.flatMap(({ feature, value }) => {
    const name = feature.name.replace('{size}', renderSize(value)).replace('{count}', `${value}`);
    if (selection.only?.test(name) === false) return [];
    const all = feature.clients === undefined ? selection.clients : [feature.clients];
    return all.map((clients) => ({ name, clients, feature, value }));
  });
}

function valuesOf({ name, values }: Feature, given: Sizes): number[] {
  if (!name.includes('{')) return [0];
  return [...new Set(values?.(given) ?? (name.includes('{size}') ? given.sizes : given.counts))];
}

function renderSize(bytes: number): string {
  if (bytes % mib === 0) return `${bytes / mib} MiB`;
  return bytes % kib === 0 ? `${bytes / kib} KiB` : `${bytes} B`;
}
