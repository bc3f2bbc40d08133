/** The types and dependencies shared by the load balancer service. */
import type { Kysely, Transaction } from 'kysely';
import type { Cipher, Networks } from '#cloud/network';
import {
  type ApiRequest,
  type Caller,
  type InProcessCall,
  routesFor,
  ServiceCore,
  type ServiceParts,
} from '#core/api';
import type { NewEvent } from '#core/journal';
import type { Quotas } from '#core/quotas';
import type { BalancerTables } from '#core/schemas/balancer/migrations';
import type { AnyTransaction } from '#core/state';
import { Traffic } from './traffic.ts';

export type Db = Kysely<BalancerTables>;
export type Tx = Transaction<BalancerTables>;
export type Request<B = unknown> = ApiRequest<Caller, B>;

export const route = routesFor<Caller>();

export interface BalancerDependencies {
  readonly quotas: Quotas;
  readonly networks: Pick<Networks, 'balancing' | 'functions'>;
  readonly ask: InProcessCall;
  /** The key manager's encryption. Fails while that service is down. */
  cipher(): Cipher;
  emit(tx: AnyTransaction, event: NewEvent): Promise<void>;
}

export class BalancerCore extends ServiceCore<BalancerTables> {
  readonly cloud: BalancerDependencies;
  readonly traffic: Traffic = new Traffic(this);

  constructor(options: ServiceParts & BalancerDependencies) {
    super(options);
    this.cloud = options;
  }
}
