/** The parameters and the result of a service's `open` function. */

import type { BareMetal } from '#cloud/baremetal';
import type { Images } from '#cloud/image';
import type { Metering, Monitor } from '#cloud/metering';
import type { ExternalTrafficMeter, Networks } from '#cloud/network';
import type { Orchestration } from '#cloud/orchestration';
import type { SuspectDocumentSource } from '#common';
import type { MasterKeys } from '#common/crypto/master-keys';
import type { Compute, EnrolledHosts, ServerDisks } from '#compute-hooks';
import type { MountableService, RawHandler, UpgradeHandler } from '#core/api';
import type { ApiServer, RevocationLog } from '#core/identity';
import type { Secrets } from '#core/secret';
import type { StoredKeys } from '#core/secret/stored-keys';
import type { BlockStorage } from '#core/volume';
import type { MemberHosts } from '#hosts/members/member-hosts';
import type { HostSessions } from '#hosts/sessions';
import type { ControlStatus } from '#membership/status/status-parts';
import type { ControlCalls, DataPlane, ObjectApi } from '../../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../../process/context.ts';
import type { ControlPlaneParts } from '../control-plane-parts.ts';
import type { ControlCore } from '../core.ts';
import type { Billing } from '../metering/billing.ts';
import type { ObjectTraffic } from '../metering/traffic.ts';

/** What each service offers to the services that are opened after it. */
export interface ServiceExports {
  readonly 'key-manager': Secrets & { readonly keyCopies: StoredKeys };
  readonly image: Images;
  readonly 'host-registry': {
    readonly members: EnrolledHosts;
    /** The hosts that run in the control plane: none in a cluster. */
    readonly localHosts: readonly string[];
    readonly memberHosts: MemberHosts | undefined;
    readonly disks: ServerDisks;
  };
  readonly network: { readonly networks: Networks; readonly outside: ExternalTrafficMeter };
  readonly volume: BlockStorage;
  readonly compute: Compute;
  readonly baremetal: BareMetal;
  readonly hosts: undefined;
  readonly 'host-sessions': HostSessions;
  readonly monitors: readonly Monitor[];
  readonly metric: Metering;
  readonly rating: Billing;
  readonly orchestration: Pick<Orchestration, 'takeSignal' | 'deploymentsFor'>;
  readonly alarming: undefined;
  readonly 'load-balancer': undefined;
  readonly recovery: undefined;
  readonly dashboard: { stored(account: string): void };
}

export type ServiceName = keyof ServiceExports;

export interface OtherServices {
  /** False for the services that `--only storage` leaves out. */
  isEnabled(name: ServiceName): boolean;
  find<Name extends ServiceName>(name: Name): ServiceExports[Name] | undefined;
  /** Fails with the cause and the remedy when the service is not running. */
  get<Name extends ServiceName>(name: Name): ServiceExports[Name];
}

export interface ServiceParts extends ControlPlaneParts {
  readonly masterKeys: MasterKeys;
  readonly core: ControlCore;
  readonly data: DataPlane;
  readonly objectApi: ObjectApi;
  readonly traffic: ObjectTraffic;
  readonly revocations: RevocationLog;
  readonly context: ServerContext;
  readonly services: OtherServices;
  readonly opened: AsyncDisposableStack;
}

export interface OpenedService<Name extends ServiceName> {
  readonly provides: ServiceExports[Name];
  /** By path prefix on the API port, as are `rawHandlers` and `upgrades`. */
  readonly apis?: Readonly<Record<string, MountableService>>;
  readonly rawHandlers?: Readonly<Record<string, RawHandler>>;
  readonly upgrades?: Readonly<Record<string, UpgradeHandler>>;
  readonly calls?: ControlCalls;
  /** The sources that `doctor` scans for invalid stored documents. */
  readonly doubtful?: Readonly<Record<string, SuspectDocumentSource>>;
  status?(): Promise<Partial<ControlStatus>>;
  /** Opens its own port: before operations continue and the API listens, or after that. */
  readonly listen?: {
    readonly beforeApi?: (opened: AsyncDisposableStack) => Promise<void>;
    readonly afterApi?: (opened: AsyncDisposableStack, api: ApiServer) => Promise<void>;
  };
  /** Called when the API listens. */
  startWork?(): Promise<void>;
}

export type OpenService<Name extends ServiceName> = (
  parts: ServiceParts,
) => Promise<OpenedService<Name>>;
