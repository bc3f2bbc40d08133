/** How the gateways listen, and what that means for the user of an export. */

export interface ExportListeners {
  /**
   * `loopback`: only there. `unnamed`: on all interfaces, without a public name. `member`: the
   * printed address is that of one member of a cluster.
   */
  readonly reach: 'loopback' | 'unnamed' | 'member' | 'public';
  /** The setting `gateway.nbdTls`. */
  readonly nbdTls: 'offered' | 'required' | 'mutual';
  /** The CAs of the NBD certificates, in PEM format. They change during a rotation. */
  authority(): string;
}

const reachWarnings: Readonly<Record<ExportListeners['reach'], string | undefined>> = {
  loopback:
    'This cloud listens only on the loopback address, so other machines cannot connect. The operator can run `pileus down` and then `pileus up --host ADDRESS`.',
  unnamed:
    "This is the loopback address. On another machine, replace it with the cloud's address, or have the operator set api.publicHost.",
  member:
    'This is the address of one member, so the export stops while that member is down. The operator can give the cluster a shared address with `pileus address set ADDRESS`.',
  public: undefined,
};

export function warningOf(
  { reach, nbdTls }: ExportListeners,
  protocol: 'nbd' | 'iscsi',
): { readonly warning?: string } {
  const mutual =
    'This cloud requires mutual TLS (gateway.nbdTls), so libvirt and nbd-client also need a client certificate of its CA. The QEMU options work without one.';
  const warnings = [reachWarnings[reach], protocol === 'nbd' && nbdTls === 'mutual' && mutual];
  const warning = warnings.filter(Boolean).join(' ');
  return warning === '' ? {} : { warning };
}
