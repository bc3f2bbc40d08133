/** Project quotas for secrets, orders, containers and consumers. */
import type { SecretCore, Tx } from './core.ts';
import type { SecretSettings } from './settings.ts';

export const secretQuotaNames = ['secrets', 'orders', 'containers', 'consumers'] as const;
export type SecretQuotaName = (typeof secretQuotaNames)[number];

export const quotaService = 'secret';
export const resourceOf = (name: string): string => `${quotaService}.${name}`;

export function quotaDeclarations(settings: SecretSettings) {
  const limits: Record<SecretQuotaName, number> = {
    secrets: settings.secretsPerProject,
    orders: settings.ordersPerProject,
    containers: settings.containersPerProject,
    consumers: settings.consumersPerProject,
  };
  return secretQuotaNames.map((name) => ({
    resource: resourceOf(name),
    defaultLimit: limits[name],
  }));
}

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
