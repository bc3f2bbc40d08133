/**
 * The start order of every process that serves clients: `pileus up` and an API node. The control
 * plane's process was spawned earlier, so that it loads its program while the devices open. That
 * process ends with this process, and repeats its own steps whenever it is restarted alone.
 */

import { messageOf } from '#common';
import { installIsal } from '#common/system/packages';
import type { CloudInfo } from '#core/control/calls/call-results';
import { awaitRefilledQuorum } from '#membership/disks/second-replica';
import { fromDisksMarkerPath } from '#membership/folder/data-disk-markers';
import { guestsFolders } from '#membership/folder/data-folder';
import { socketsOf } from '#membership/folder/sockets';
import type { CloudStatus } from '#membership/status/cloud-status';
import { openDataPlane } from '../data-plane/data-plane.ts';
import {
  listenForMonitors,
  listenForObjects,
  listenForOperators,
  listenForVolumes,
} from '../data-plane/listeners.ts';
import type { DataPlaneParts } from '../data-plane/parts.ts';
import { searchLostLogs } from '../data-plane/volumes/lost-logs.ts';
import { refuseOriginalSystems } from '../original-systems.ts';
import { listenAtApiPort } from '../planes/api-port.ts';
import type { LocalControlPlane } from '../planes/local-control-plane.ts';
import type { ServerContext } from '../process/context.ts';
import { reloadAllCertificates } from '../workers/device-workers.ts';
import { MemberSwitch } from './member-switch.ts';

export interface StartParts extends Omit<DataPlaneParts, 'control' | 'members'> {
  readonly controlPlane: LocalControlPlane;
  readonly isMember: boolean;
  /** The process name under which the control plane owns its operations. */
  readonly controlPlaneName: string;
}

export interface RunningPlanes {
  info(): Promise<CloudInfo>;
  status(): Promise<CloudStatus>;
}

/** Everything that is opened is registered with `opened`, which closes it in reverse. */
export async function startPlanes(
  { controlPlane, isMember, controlPlaneName, ...parts }: StartParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<RunningPlanes> {
  const { folder, baseAddress, only, salt, supervisor } = parts;
  const { handoverKey } = parts.masterKeys;
  refuseOriginalSystems(folder);
  const { process: controlProcess } = controlPlane;
  const isRestart = (supervisor?.restarts ?? 0) > 0;
  // A member, and a data plane that crashed, serve objects without waiting for the control plane.
  const waitsForControlPlane = !isMember && !isRestart;
  const members = new MemberSwitch(controlPlane, context, opened);

  // 1. Storage, objects and volumes, and on a member the connections to the others.
  const slot = supervisor === undefined ? undefined : members;
  const plane = await openDataPlane(
    { ...parts, control: members.control, members: slot },
    context,
    opened,
  );
  const member = isMember ? await members.open(plane) : undefined;

  if (!isMember && folder.files.existsSync(fromDisksMarkerPath(folder)))
    await awaitRefilledQuorum(plane.membership, context.clock);

  // 2. NBD and the cluster port. Guests that the control plane starts need their disks.
  const { issuer } = parts;
  const serveVolumes = async (): Promise<void> => {
    await listenForVolumes(plane, context, opened);
    if (only !== 'all') return;
    // A stop goes in reverse order, so containers are frozen while their disks still answer.
    const { quiesceContainers } = await import('#compute-hooks/drivers/container/quiesce');
    const guests = () => (folder.files.existsSync(folder.root) ? guestsFolders(folder) : []);
    opened.defer(() => quiesceContainers(guests(), context.log));
  };
  if (!issuer.isDeferred) await serveVolumes();
  searchLostLogs(plane, context, opened);
  if (only !== 'all' && supervisor !== undefined) {
    // With servers, ISA-L comes with their packages.
    const stopping = new AbortController();
    installIsal(stopping.signal).catch((error: unknown) => context.log.warn(messageOf(error)));
    opened.defer(() => stopping.abort());
  }

  // 3. The control plane opens the database and identity, and creates the first buckets.
  const pid = supervisor?.pid ?? process.pid;
  const preparesMachine = supervisor !== undefined;
  const input = {
    data: plane.data,
    parts: {
      baseAddress,
      only,
      salt,
      handoverKey,
      pid,
      preparesMachine,
      apiSocket: socketsOf(folder).api,
    },
    context: { clusterId: context.clusterId, name: controlPlaneName, settings: context.settings },
  };
  controlProcess.allowOpening(() => members.current?.controlInput(input) ?? input);
  // From here the control plane uses the data plane, so a failed start must stop it first.
  opened.defer(() => controlProcess.close());
  plane.listenersTls?.tls.follow(
    (pair) => void controlProcess.find('opened')?.replaceCertificate?.(pair),
  );
  if (waitsForControlPlane) await controlProcess.identityOpened();

  // 4. S3 and Swift, at their own ports and at the API port.
  const objectApi = await listenForObjects(plane, opened);
  await listenAtApiPort(
    { ...plane, objectApi, controlPlane, route: () => members.api },
    context,
    opened,
  );
  // A new folder has neither guests nor storage nodes, so S3 does not wait for step 2.
  if (issuer.isDeferred) {
    await issuer.issue();
    await reloadAllCertificates(context);
    await serveVolumes();
  }
  // Likewise, the control plane's services use these listeners.
  opened.defer(() => controlProcess.close());

  // 5. The services open, their operations continue, and the API and the dashboard answer.
  controlProcess.allowServices(objectApi);
  if (waitsForControlPlane) await controlProcess.started;

  // 6. Health and metrics. A member opens its roles; one of them may make it the controller.
  await listenForMonitors(plane, context, opened);
  if (member !== undefined) await members.startRoles(member, plane);
  if (!isRestart) await member?.settle();

  // 7. Last the control socket and joins, so that a command finds everything ready.
  await parts.machineRecord?.update();
  supervisor?.notifyReady();
  await listenForOperators(plane, context, opened);
  plane.backups.start(opened);
  if (member === undefined) plane.change.start(opened);
  members.acceptJoins(plane);
  return {
    info: () => member?.access.info() ?? controlProcess.started,
    status: () => member?.hooks.status() ?? plane.data.status(),
  };
}
