/** The components that a user of the link between regions receives. */

import type { MasterSecret } from '#common/crypto/master-keys';
import type { Endpoints } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { ObjectService } from '#objects';
import type { Cluster } from '#quorum';
import type { Regions } from '#replicator/regions/region-interfaces';
import type { Verifier } from '#replicator/verify/index';
import type { ControlPlane } from '../../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../../process/context.ts';

export interface RegionContext {
  readonly regions: Regions;
  readonly folder: DataFolder;
  readonly masterKeys: MasterSecret;
  readonly cluster: Cluster;
  readonly objects: ObjectService;
  readonly verifier: Verifier;
  readonly endpoints: Endpoints;
  readonly control: ControlPlane;
  readonly context: ServerContext;
}
