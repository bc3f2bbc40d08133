/** The tenant of the current API request, for pools deep below the handler. */
import { AsyncLocalStorage } from 'node:async_hooks';

const serving = new AsyncLocalStorage<string>();

export const asTenant = <T>(tenant: string, work: () => T): T => serving.run(tenant, work);

/** Empty outside a request: the cloud's own work counts as one tenant. */
export const currentTenant = (): string => serving.getStore() ?? '';
