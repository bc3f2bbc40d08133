/** Physical machines over OpenStack's bare-metal API (Ironic v1). */
import { type BootRequest, serveBoot } from './boot-server.ts';
import { BareMetalCore, type BareMetalParts } from './core.ts';
import { nodesForServers } from './for-servers.ts';
import { type Authenticate, bareMetalService } from './service.ts';
import { syncWork } from './sync.ts';
import { powerWorkflow } from './workflows/power.ts';
import { provisionWorkflow } from './workflows/provision.ts';

export function createBareMetal(parts: BareMetalParts, authenticate: Authenticate) {
  const core = new BareMetalCore(parts);
  parts.operations.add([provisionWorkflow(core), powerWorkflow(core)]);
  return {
    service: bareMetalService(core, authenticate),
    forServers: nodesForServers(core),
    sync: syncWork(core),
    serveBoot: (request: BootRequest) => serveBoot(core, request),
  };
}

export type BareMetal = ReturnType<typeof createBareMetal>;
