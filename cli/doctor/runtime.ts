/** The features that Pileus lacks under a Node.js version other than the tested version. */
import * as fs from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { canReadInto } from '#common/memory/read-into';
import { findKoffi } from '#common/system/koffi';
import { isKnownV8 } from '#server/process/supervisor';

export interface Runtime {
  readonly version: string;
  readonly tested: string;
  readonly hasFlags: boolean;
  readonly readsInPlace: boolean;
  readonly callsNativeCode: boolean;
}

export const ownRuntime = (): Runtime => ({
  version: process.versions.node,
  tested: fs.readFileSync(join(import.meta.dirname, '../../.node-version'), 'utf8').trim(),
  hasFlags: isKnownV8,
  readsInPlace: canReadInto(new Socket()),
  callsNativeCode: findKoffi() !== undefined,
});

export function runtimeWarnings(runtime: Runtime): string[] {
  const { version, tested } = runtime;
  const inactive = [
    runtime.hasFlags || "the tuning of V8's garbage collector, which saves processor time",
    runtime.readsInPlace || 'receiving data without a copy',
    runtime.callsNativeCode ||
      "native code, so erasure coding is slower, and a read error in a device's index ends its process",
  ].filter((line) => line !== true);
  if (version === tested && inactive.length === 0) return [];
  const effect = inactive.length > 0 ? `Inactive: ${inactive.join('; ')}` : 'Nothing is inactive';
  return version === tested
    ? [`The npm package koffi does not load. ${effect}. Install the packages again`]
    : [
        `Node.js is ${version}, and Pileus was tested with ${tested}. ${effect}. Put Node.js ${tested} first on the PATH, and restart the cloud`,
      ];
}
