/** All ports of a cloud derive from one base, so that several clouds can share a machine. */

export const portBaseDefault = 8080;
export const portBaseMax = 65_000;

/**
 * Offsets from the port base. A service's offset is never reused. `failover/managed/plan.ts` has 4
 * to 6 and 11. The storage nodes of `prepare` count up from `storage`.
 */
const offsets = {
  swift: 0,
  s3: 1,
  identity: 2,
  dashboard: 3,
  hosts: 7,
  nbd: 8,
  admin: 9,
  storage: 10,
  regions: 16,
  iscsi: 17,
  sftp: 18,
} as const;

/** Websites without a host name have the 400 ports from here on. */
export const firstSitePortOf = (base: number): number => base + 100;

export type Service = keyof typeof offsets;

export function portOf(base: number, service: Service): number {
  return base + offsets[service];
}

export const addressOf = (base: BaseAddress, service: Service) => ({
  host: base.host,
  port: portOf(base.portBase, service),
});

/** The settings that move a port away from the base. 0 leaves it there. */
export interface MovedPorts {
  readonly s3Port: number;
  readonly dashboardPort: number;
  readonly sftpPort: number;
}

/** Like `addressOf`, for services among which S3, SFTP or the dashboard can be. */
export function movedAddressOf(base: BaseAddress, service: Service, moved: MovedPorts) {
  const isMovable = service === 's3' || service === 'dashboard' || service === 'sftp';
  const port = isMovable ? moved[`${service}Port`] : 0;
  return { host: base.host, port: port || portOf(base.portBase, service) };
}

/** The iSCSI portal, whose port a setting can move too. */
export const portalOf = (base: BaseAddress, { iscsiPort }: { readonly iscsiPort: number }) => ({
  host: base.host,
  port: iscsiPort || portOf(base.portBase, 'iscsi'),
});

export interface BaseAddress {
  readonly portBase: number;
  readonly host: string;
}

export const isSameBaseAddress = (one: BaseAddress, other: BaseAddress): boolean =>
  one.host === other.host && one.portBase === other.portBase;

export const isLoopback = (host: string): boolean => /^127\.|^::1$|(^|\.)localhost$/.test(host);

export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';
