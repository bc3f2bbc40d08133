/** The configuration of etcd, Patroni and PostgreSQL. Decision 59 explains the values. */
import type { Member } from '#membership/members/member';
import { leaseMs } from '../election/candidate.ts';
import type { EngineFolder } from './engine-folder.ts';
import { endpointOf, type ManagedDatabasePlan, urlOf } from './plan.ts';

export interface EngineConfigInput {
  readonly plan: ManagedDatabasePlan;
  readonly self: Member;
  /** The IP address of `self.host`. */
  readonly address: string;
  readonly files: EngineFolder;
  /** Only the member that creates a generation may initialize etcd and PostgreSQL. */
  readonly isFounder: boolean;
}

export const certificateName = 'database';
/** This file holds the key too, so that both are replaced at once. */
export const peerCertificateFile = 'peer.pem';

const tlsFiles = (files: EngineFolder) => ({
  ca: files.inner('ca.pem'),
  cert: files.inner('member.pem'),
  key: files.inner('member.key'),
});

/** Uses environment variables, because etcd ignores unknown variables but rejects unknown flags. */
export function etcdEnvironment(
  { plan, self, address, files, isFounder }: EngineConfigInput,
  { name, proxy }: { readonly name: string; readonly proxy: string | undefined },
): Record<string, string> {
  const { ca, cert, key } = tlsFiles(files);
  const bound = { ...self, host: address };
  return {
    ETCD_NAME: name,
    ETCD_DATA_DIR: files.inner('db', `etcd-${name}`),
    ETCD_INITIAL_CLUSTER: plan.etcd.map((member) => `${member.name}=${member.url}`).join(),
    ETCD_INITIAL_CLUSTER_STATE: isFounder ? 'new' : 'existing',
    ETCD_INITIAL_CLUSTER_TOKEN: plan.generation,
    ETCD_LISTEN_PEER_URLS: urlOf(bound, 'etcdPeer'),
    ETCD_INITIAL_ADVERTISE_PEER_URLS: urlOf(self, 'etcdPeer'),
    ETCD_LISTEN_CLIENT_URLS: urlOf(bound, 'etcd'),
    ETCD_ADVERTISE_CLIENT_URLS: urlOf(self, 'etcd'),
    ETCD_CLIENT_CERT_AUTH: 'true',
    ETCD_TRUSTED_CA_FILE: ca,
    ETCD_CERT_FILE: cert,
    ETCD_KEY_FILE: key,
    ETCD_PEER_CLIENT_CERT_AUTH: 'true',
    ETCD_PEER_TRUSTED_CA_FILE: ca,
    // etcd reads this file for each connection.
    ETCD_PEER_CERT_FILE: files.inner(peerCertificateFile),
    ETCD_PEER_KEY_FILE: files.inner(peerCertificateFile),
    // etcd's JSON gateway connects to its own client port.
    ...(proxy !== undefined && { HTTPS_PROXY: proxy, NO_PROXY: endpointOf(bound, 'etcd') }),
    // A machine may connect from any of its addresses. Its certificate is still verified.
    ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION: 'true',
    ETCD_PRE_VOTE: 'true',
    ETCD_HEARTBEAT_INTERVAL: '250',
    ETCD_ELECTION_TIMEOUT: '1500',
    ETCD_AUTO_COMPACTION_RETENTION: '10m',
    ETCD_SNAPSHOT_COUNT: '5000',
    ETCD_MAX_WALS: '2',
    // Patroni needs a few requests a second; more threads only add wake-ups.
    GOMAXPROCS: '1',
    ETCD_BACKEND_BATCH_INTERVAL: '1s',
    ETCD_LOGGER: 'zap',
    ETCD_LOG_LEVEL: 'warn',
    ...(process.arch === 'arm64' && { ETCD_UNSUPPORTED_ARCH: 'arm64' }),
  };
}

const bootstrap = {
  initdb: ['data-checksums', { encoding: 'UTF8' }, { locale: 'C' }],
  dcs: {
    ttl: leaseMs / 1000,
    loop_wait: 2,
    retry_timeout: 5,
    failsafe_mode: true,
    // Seconds after which a primary that cannot restart, as on a full disk, is replaced.
    primary_start_timeout: 10,
    primary_stop_timeout: 10,
    synchronous_mode: 'quorum',
    synchronous_mode_strict: false,
    synchronous_node_count: 1,
    postgresql: { use_pg_rewind: true },
  },
};

/**
 * Patroni gets a single etcd endpoint, the local endpoint unless this member is the spare. A watch
 * on an unresponsive etcd would delay the promotion.
 */
export function patroniConfig(
  { self, address, files, isFounder }: EngineConfigInput,
  {
    bin,
    etcd,
    isUnfit,
  }: { readonly bin: string; readonly etcd: string; readonly isUnfit: boolean },
): object {
  const { ca, cert, key } = tlsFiles(files);
  const bound = { ...self, host: address };
  const client = { sslmode: 'verify-ca', sslrootcert: ca, sslcert: cert, sslkey: key };
  return {
    scope: 'pileus',
    name: self.name,
    log: { deduplicate_heartbeat_logs: true, traceback_level: 'DEBUG' },
    restapi: {
      listen: endpointOf(bound, 'patroni'),
      connect_address: endpointOf(self, 'patroni'),
      cafile: ca,
      certfile: cert,
      keyfile: key,
      verify_client: 'required',
    },
    ctl: { cacert: ca, certfile: cert, keyfile: key },
    etcd3: { hosts: [etcd], use_proxies: true, protocol: 'https', cacert: ca, cert, key },
    watchdog: { mode: 'off' },
    tags: { nofailover: isUnfit || etcd !== endpointOf(self, 'etcd') },
    ...(isFounder && { bootstrap }),
    postgresql: {
      listen: endpointOf(bound, 'postgres'),
      connect_address: endpointOf(self, 'postgres'),
      data_dir: files.inner('db', 'data'),
      bin_dir: bin,
      pgpass: files.inner('db', 'pgpass'),
      use_unix_socket: true,
      use_unix_socket_repl: true,
      basebackup: { checkpoint: 'fast' },
      remove_data_directory_on_rewind_failure: true,
      authentication: {
        superuser: { username: 'postgres', ...client },
        replication: { username: 'replicator', ...client },
      },
      parameters: {
        unix_socket_directories: files.inner('db'),
        ssl: 'on',
        ssl_ca_file: ca,
        ssl_cert_file: cert,
        ssl_key_file: key,
        shared_buffers: '32MB',
        jit: 'off',
        // systemd deletes an ordinary user's files in /dev/shm at logout.
        dynamic_shared_memory_type: 'mmap',
        max_parallel_workers_per_gather: 0,
        wal_sender_timeout: '5s',
        wal_receiver_timeout: '5s',
        wal_retrieve_retry_interval: '1s',
        // A former primary runs recovery twice, and would fsync thousands of files each time.
        // Patroni omits this parameter for PostgreSQL 13.
        recovery_init_sync_method: 'syncfs',
        max_wal_size: '256MB',
        max_slot_wal_keep_size: '1GB',
        // Error details quote tenants' rows.
        log_error_verbosity: 'terse',
        log_min_error_statement: 'panic',
      },
      // The socket's directory admits only its owner and root.
      pg_hba: [
        'local all all trust',
        'local replication all trust',
        'hostssl all postgres all cert map=members',
        'hostssl replication all all cert map=members',
      ],
      pg_ident: ['postgres', 'replicator'].map((user) => `members ${certificateName} ${user}`),
    },
  };
}
