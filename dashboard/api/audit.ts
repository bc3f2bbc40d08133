/** Who has changed what, for operators. */
import { Collection } from '../live/collection.ts';
import { call } from './http.ts';

export interface AuditRecord {
  readonly id: string;
  readonly at: string;
  readonly service: string;
  readonly action: string;
  readonly path: string;
  readonly status: number;
  readonly user_id: string | null;
  readonly address: string;
  readonly request_id: string | null;
}

export const shownMax = 100;

export interface AuditQuery {
  readonly user: string;
  readonly onlyFailed: boolean;
}

export const auditRecords = ({ user, onlyFailed }: AuditQuery): Collection<AuditRecord> =>
  new Collection(async () => {
    const query = new URLSearchParams({ limit: String(shownMax) });
    if (user !== '') query.set('user_id', user);
    if (onlyFailed) query.set('failed', 'true');
    return (await call<{ audit: readonly AuditRecord[] }>(`/api/control/v1/audit?${query}`)).audit;
  });
