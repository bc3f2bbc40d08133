/** Starts the driver's services. */
import type { Clock, Logger } from '#common';
import { cgroupProblem } from '#common/confinement/cgroups';
import { authOf } from '#common/volume-client/application-credentials';
import { type ApiSession, VolumeApi } from '#common/volume-client/volume-api';
import { onceSuccessful } from '#common/work/once-successful';
import { controllerService } from './controller/controller-service.ts';
import { nodeService } from './node/node-service.ts';
import { nodeIdOf } from './node-id.ts';
import type { FileSystemType, Pairs } from './protocol/requests.ts';
import { type Calls, serve } from './protocol/serve.ts';

export interface DriverOptions {
  readonly socket: string;
  readonly version: string;
  /**
   * The project's login, which adds the Controller service. The function is called at the first
   * request that needs it, so the driver starts while the cloud is down.
   */
  readonly logIn: (() => Promise<ApiSession>) | undefined;
  /** Opens a session with the credential that the controller made for a publication. */
  readonly logInWith: (login: {
    identityUrl: string;
    region?: string;
    auth: object;
  }) => Promise<ApiSession>;
  /** Adds the Node service. */
  readonly node?: { readonly name: string; readonly fileSystem: FileSystemType } | undefined;
  /** A socket in the kubelet's `plugins_registry`, by which the kubelet finds `socket`. */
  readonly registration?: string | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface Driver {
  /** Resolves with the reason if the kubelet refuses the driver. */
  readonly refused: Promise<string>;
  /** Leaves all volumes mounted. */
  close(): void;
}

const name = 'csi.pileus';

export async function startDriver(options: DriverOptions): Promise<Driver> {
  const { socket, version, node, registration, clock, log } = options;
  const api = options.logIn && new VolumeApi(onceSuccessful(options.logIn), clock);
  const apiFor = ({ identityUrl, region, id, secret }: Pairs) => {
    if (!identityUrl || !id || !secret) return api;
    const login = { identityUrl, ...(region && { region }), auth: authOf({ id, secret }) };
    return new VolumeApi(
      onceSuccessful(() => options.logInWith(login)),
      clock,
    );
  };
  const parts = node && { apiFor, nodeId: nodeIdOf(node.name), fileSystem: node.fileSystem, log };
  const problem = node && cgroupProblem('helpers');
  if (problem) log.warn(`mounts will end with this container or service, because ${problem}`);
  const services = {
    'csi.v1.Identity': identityService(version),
    ...(api && { 'csi.v1.Controller': controllerService(api) }),
    ...(parts && { 'csi.v1.Node': nodeService(parts, clock) }),
  };
  const stops = [await serve(socket, services, log)];
  const refused = Promise.withResolvers<string>();
  if (registration !== undefined) {
    const calls = registrationService(socket, refused.resolve);
    stops.push(await serve(registration, { 'pluginregistration.Registration': calls }, log));
  }
  log.info({ socket, node: parts?.nodeId }, 'the CSI driver is ready');
  return {
    refused: refused.promise,
    close: () => {
      for (const stop of stops) stop();
    },
  };
}

const identityService = (vendorVersion: string): Calls => ({
  GetPluginInfo: () => ({ name, vendorVersion }),
  GetPluginCapabilities: () => ({
    capabilities: [
      { service: { type: 'CONTROLLER_SERVICE' } },
      { volumeExpansion: { type: 'ONLINE' } },
    ],
  }),
  // A restart of the driver would not help a cloud that is down.
  Probe: () => ({}),
});

const registrationService = (endpoint: string, refuse: (reason: string) => void): Calls => ({
  GetInfo: () => ({ type: 'CSIPlugin', name, endpoint, supportedVersions: ['1.0.0'] }),
  NotifyRegistrationStatus: (status: { pluginRegistered: boolean; error: string }) => {
    if (!status.pluginRegistered) refuse(status.error);
  },
});
