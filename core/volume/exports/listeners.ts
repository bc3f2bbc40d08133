/** How the gateways listen, and what that means for the user of an export. */
import { volumeFailure } from '../failures.ts';
import type { ExportProtocol } from '../tables.ts';

export interface ExportListeners {
  /**
   * `loopback`: only on the loopback interface. `unnamed`: on all interfaces, without a public
   * name. `member`: the printed address is that of one member of a cluster.
   */
  readonly reach: 'loopback' | 'unnamed' | 'member' | 'public';
  /** Unless the cluster has one address for all: each member's gateway, as `HOST:PORT`. */
  gateways?(): Promise<readonly string[]>;
  /** The setting `gateway.nbdTls`. */
  readonly nbdTls: 'offered' | 'required' | 'mutual';
  /** The setting `api.tls`. */
  readonly apiTls: boolean;
  /** The CAs of the NBD certificates, in PEM format. They change during a rotation. */
  authority(): string;
}

/** Whether NBD addresses use TLS unless their user asks otherwise. */
export const prefersTls = ({ apiTls, nbdTls }: ExportListeners): boolean =>
  apiTls || nbdTls !== 'offered';

/** The protocol of a new export. */
export function newProtocol(
  listeners: ExportListeners,
  wanted: ExportProtocol | undefined,
): ExportProtocol {
  if (wanted === 'nbd' && listeners.nbdTls !== 'offered')
    throw volumeFailure('invalid-input', {
      why: 'This cloud requires TLS for NBD (gateway.nbdTls). Create the export with TLS.',
    });
  return wanted ?? (prefersTls(listeners) ? 'nbd-tls' : 'nbd');
}

/** Whether the client of an attachment must use TLS. Only an export has a `protocol`. */
export const needsTls = (
  listeners: ExportListeners,
  protocol: ExportProtocol | null | undefined,
): boolean =>
  protocol == null
    ? prefersTls(listeners)
    : protocol === 'nbd-tls' || listeners.nbdTls !== 'offered';

const clearWarnings: Readonly<Record<ExportProtocol, string | undefined>> = {
  nbd: 'This export has no TLS, so its secret and its data cross the network unencrypted. To change that, delete it and create it again.',
  iscsi: 'iSCSI has no TLS, so the data crosses the network unencrypted. NBD exports have TLS.',
  'nbd-tls': undefined,
};

const reachWarnings: Readonly<Record<ExportListeners['reach'], string | undefined>> = {
  loopback:
    'This cloud listens only on the loopback address, so other machines cannot connect. The operator can run `pileus down` and then `pileus up --host ADDRESS`.',
  unnamed:
    "This is the loopback address. On another machine, replace it with the cloud's address, or have the operator set api.publicHost.",
  member:
    'This is the address of one member, so the export stops while that member is down. Only `pileus volume mount` then turns to another member. The operator can give the cluster a shared address with `pileus address set ADDRESS`.',
  public: undefined,
};

export function warningOf(
  { reach, nbdTls, apiTls }: ExportListeners,
  protocol: ExportProtocol,
): { readonly warning?: string } {
  const mutual =
    'This cloud requires mutual TLS (gateway.nbdTls), so libvirt and nbd-client also need a client certificate of its CA. The QEMU options work without one.';
  const warnings = [
    reachWarnings[reach],
    apiTls && clearWarnings[protocol],
    protocol !== 'iscsi' && nbdTls === 'mutual' && mutual,
  ];
  const warning = warnings.filter(Boolean).join(' ');
  return warning === '' ? {} : { warning };
}
