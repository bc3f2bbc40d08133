/** The audit outbox, in the records of the object service. */
import { AuditOutbox, type OutboxOptions } from '#common/audit/audit-outbox';
import type { OutboxRows } from '#common/audit/outbox-row';
import type { Records } from '#objects';

const outbox = { kind: 'audit-outbox', owner: 'all' };

export function auditOutboxRows(records: Records): OutboxRows {
  return {
    put: (name, text, frees) => records.put({ ...outbox, name }, text, { frees }),
    list: async (after, limit) =>
      (await records.list(outbox, { limit, ...(after === '' ? {} : { after }) })).entries,
    remove: (name) => records.update({ ...outbox, name }, () => undefined, { frees: true }),
  };
}

export function openAuditOutbox(
  records: Records,
  { clock, random, log, observers }: Omit<OutboxOptions, 'rows'>,
  opened: AsyncDisposableStack,
): AuditOutbox {
  const audit = new AuditOutbox({ rows: auditOutboxRows(records), clock, random, log, observers });
  opened.defer(() => audit.close());
  return audit;
}
