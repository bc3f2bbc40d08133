/** The addresses of a cloud's services, as `up --json` and `status --json` print them. */

/** Where each service listens; printed names are part of the command line's contract. */
export interface Endpoints {
  readonly dashboard: string;
  readonly s3: string;
  readonly swift_auth_v1: string;
  readonly swift: string;
  readonly identity: string;
  readonly image: string;
  /** The common address of all APIs, with paths such as /identity, /volume and /s3. */
  readonly api: string;
  readonly volume: string;
  readonly network: string;
  readonly compute: string;
  readonly key_manager: string;
  readonly placement: string;
  readonly orchestration: string;
  readonly baremetal: string;
  readonly metric: string;
  readonly rating: string;
  readonly alarming: string;
  readonly load_balancer: string;
  readonly nbd: string;
  /** Only while SFTP is on. */
  readonly sftp?: string;
  readonly metrics: string;
  readonly health: string;
}

/** Which services a data folder runs. */
export type ServiceSet = 'all' | 'storage';

/** The endpoints that `--only storage` leaves out. Their names are also their catalog types. */
export const nonStorageEndpoints = [
  'image',
  'network',
  'compute',
  'placement',
  'orchestration',
  'baremetal',
  'metric',
  'rating',
  'load_balancer',
  'alarming',
] as const;
type NonStorageEndpoint = (typeof nonStorageEndpoints)[number];

export type PublishedEndpoints = Omit<Endpoints, NonStorageEndpoint> & Partial<Endpoints>;
