/**
 * Joins the data plane and the control plane in one process, for `pileus run`.
 *
 *  1. The data plane, without listeners; then the database and identity.
 *  2. S3 and Swift listen: they need nothing else.
 *  3. The services. NBD listens before their operations continue, because guests that start look for their disks.
 *  4. The API and the dashboard listen, and last the control socket: a command that connects finds everything ready.
 */
import { Failure, type Undo } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import { type ControlPlaneParts, openControlPlane } from '../control-plane/control-plane.ts';
import { type DataPlaneParts, openDataPlane } from '../data-plane/data-plane.ts';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { CloudInfo } from '../operator/answers.ts';
import type { RoleContext } from '../process/context.ts';

export type ApiNodeParts = DataPlaneParts & ControlPlaneParts;

export interface ApiNode {
  info(): Promise<CloudInfo>;
  status(): Promise<CloudStatus>;
}

/** Everything that is opened is registered with `opened`, which closes it in reverse. */
export async function openApiNode(
  parts: ApiNodeParts,
  context: RoleContext,
  opened: Undo,
): Promise<ApiNode> {
  let control: ControlPlane | undefined;
  const started = (): ControlPlane => {
    if (control !== undefined) return control;
    throw new Failure(
      'busy',
      'services-starting',
      'The services are still starting. Retry in a few seconds',
    );
  };
  const dataPlane = await openDataPlane(parts, started, context, opened);
  const controlPlane = await openControlPlane(parts, dataPlane.data, context, opened);
  control = controlPlane.control;
  await dataPlane.listenForObjects();
  await controlPlane.openServices();
  await dataPlane.listenForVolumes();
  await controlPlane.listen();
  await dataPlane.listenForMonitors();
  await dataPlane.listenForOperators();
  await controlPlane.startWork();
  return { info: controlPlane.info, status: dataPlane.data.status };
}
