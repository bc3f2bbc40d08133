/** The port for storage nodes and compute hosts. `status` reports its failure as an outage. */
import type { OpenService } from './service.ts';

export const open: OpenService<'hosts'> = async ({ data }) => ({
  provides: undefined,
  listen: { beforeApi: () => data.hosts.listen() },
});
