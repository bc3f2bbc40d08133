/** `up` on a cloud that runs already: it refuses every option that the cloud does not follow. */
import * as fs from 'node:fs';
import { Failure } from '#common/failure';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { ServiceSet } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';
import type { CloudStartOptions } from '#server/start/start-check';

type Choice = Omit<CloudStartOptions, 'replicas'> & { readonly replicas: number | undefined };

export async function checkRunningCloud(folder: DataFolder, choice: Choice): Promise<void> {
  const { replicas, ...options } = choice;
  const { checkFirstStartOptions } = await import('#server/start/start-check');
  await refuseOtherAddress(folder, options);
  await checkFirstStartOptions(folder, options);
  if (replicas === undefined) return;
  const { replicas: kept } = await call(folder, 'status');
  if (kept === replicas) return;
  const message = `--replicas applies only to the first start, and this cloud keeps ${kept}. To change that, run \`pileus ring apply --replicas ${replicas} --wait\``;
  throw new Failure('conflict', 'other-replicas', message);
}

async function refuseOtherAddress(folder: DataFolder, { host, portBase }: CloudStartOptions) {
  // A node of `pileus run` has its address in its own configuration.
  if (!fs.existsSync(folder.path('pileus.json'))) return;
  const running = (await import('#membership/folder/cluster-file')).findCluster(folder);
  if (running === undefined) return;
  const differing = [
    ...((host ?? running.host) === running.host ? [] : [`--host ${running.host}`]),
    ...((portBase ?? running.portBase) === running.portBase
      ? []
      : [`--port-base ${running.portBase}`]),
  ];
  if (differing.length === 0) return;
  const message = `The cloud runs with ${differing.join(' ')}. To move it, run \`pileus down\`, and repeat this command`;
  throw new Failure('conflict', 'other-address', message);
}

/** A running cloud keeps its services. */
export function refuseOtherServices(
  { only = 'all' }: CloudInfo,
  requested: ServiceSet | undefined,
): void {
  if (requested === undefined || requested === only) return;
  const remedy =
    requested === 'all'
      ? 'stop it first with `pileus down`'
      : 'it cannot go back to --only storage: name a new folder with --data';
  throw new Failure('conflict', 'other-services', `The cloud runs with --only ${only}: ${remedy}`);
}

/**
 * The control socket is as old as the start. Members rewrite the file when they share the settings.
 */
export function changedSettings(folder: DataFolder): string[] {
  const timeOf = (...path: string[]) =>
    fs.statSync(folder.path(...path), { throwIfNoEntry: false })?.mtimeMs;
  const isChanged = (timeOf('settings.yaml') ?? 0) > (timeOf('run', 'control.sock') ?? Infinity);
  return isChanged && findMemberId(folder) === undefined
    ? ['settings.yaml has changed since the cloud started. To apply it, run `pileus restart`.']
    : [];
}
