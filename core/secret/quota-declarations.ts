/** The names of the service's quotas, and their defaults. */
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
