/** Project quotas for secrets, orders, containers and consumers. */
import type { SecretCore, Tx } from './core.ts';
import { resourceOf, type SecretQuotaName } from './quota-declarations.ts';

/** Reserves one unit under the resource's ID, until `core.quotas.release`. */
export async function reserveSecretQuota(
  core: SecretCore,
  transaction: Tx,
  projectId: string,
  what: SecretQuotaName,
  holder: string,
): Promise<void> {
  await core.quotas.reserve(transaction, { scope: projectId, holder }, { [resourceOf(what)]: 1 });
}
