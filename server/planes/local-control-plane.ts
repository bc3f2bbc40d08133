/**
 * This machine's control plane, in a child process or in this process, and the ways to reach it.
 */
import { Forwarder, type HttpRoute, type HttpTarget } from '#common';
import type { DataFolder } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import { controlWaitMs } from '../interfaces/api-listener.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';
import { ControlChild } from './control-child.ts';
import { ControlInProcess } from './control-in-process.ts';
import { ControlPlaneSupervisor } from './control-supervisor.ts';
import { remoteControlPlane } from './remote-control-plane.ts';

export interface LocalControlPlaneOptions {
  readonly folder: DataFolder;
  readonly isSeparate: boolean;
  readonly retriesFirstStart: boolean;
}

export interface LocalControlPlane {
  readonly isSeparate: boolean;
  readonly process: ControlPlaneSupervisor;
  /** Usable at any time: calls and requests wait for the process, or fail `busy`. */
  readonly control: ControlPlane;
  readonly api: HttpRoute;
  routeTo(target: HttpTarget): HttpRoute;
}

/** Nothing runs until `process.start()`. */
export function localControlPlane(
  { folder, isSeparate, retriesFirstStart }: LocalControlPlaneOptions,
  context: ServerContext,
  opened: AsyncDisposableStack,
): LocalControlPlane {
  const { log, clock, net, settings } = context;
  const common = { folder, log, clock, stallMsMax: settings.cloud.controlPlaneStallMs };
  const spawn = () =>
    isSeparate ? new ControlChild(common) : new ControlInProcess(folder, context);
  const process = new ControlPlaneSupervisor({ ...common, retriesFirstStart, spawn });
  opened.defer(() => process.close());
  const route = (target: () => HttpTarget): HttpRoute => ({
    find: () => process.find('listening') && target(),
    get: (hasLeft) => process.get('listening', controlWaitMs, hasLeft).then(target),
  });
  const sockets = socketsOf(folder);
  const forwarder = new Forwarder(sockets.api, net);
  return {
    isSeparate,
    process,
    control: remoteControlPlane(process, sockets.hosts, { isSeparate, clock, net }),
    api: route(() => process.directApi ?? forwarder),
    routeTo: (target) => route(() => target),
  };
}
