/** The bugs that `../planted-bugs.ts` plants in journals, takeovers and write-through. */
import type { Bug } from '../bug.ts';

const planted: readonly Bug[] = [
  {
    name: 'a flush is acknowledged before its journal record is stored',
    file: 'block-gateway/engine/flusher.ts',
    from: 'await blobs.fenced.append(segment.blobId, index, encodeJournalRecord(batch), fence);',
    to: 'blobs.fenced.append(segment.blobId, index, encodeJournalRecord(batch), fence).catch(() => {});',
  },
  {
    name: 'a flush joins a round that began before its write',
    file: 'block-gateway/engine/flusher.ts',
    from: 'this.goal >= this.options.queue.writes',
    to: 'this.goal >= 0',
  },
  {
    name: 'a journal append is not fenced',
    file: 'block-gateway/engine/flusher.ts',
    from: '{ scope: volumeId, epoch }',
    to: "{ scope: 'none', epoch }",
  },
  {
    name: 'recovery reads the journal of one device',
    file: 'quorum/blobs/replicated-fenced-blobs.ts',
    from: 'listings.flat()',
    to: 'listings.slice(0, 1).flat()',
  },
  {
    name: 'trimming a journal deletes its segment',
    file: 'quorum/blobs/journal-records.ts',
    from: ', 16) ^ 8)',
    to: ', 16) ^ 0)',
  },
  {
    name: 'recovery ignores tail blobs',
    file: 'block-gateway/engine/log/replicated-log.ts',
    from: 'records.length > 0 ?',
    to: 'true ?',
  },
  {
    name: 'an external client gets write-back',
    file: 'block-gateway/routing/member-writers.ts',
    from: 'if (mayBeRemote(client) || client.via !== undefined) return true;',
    to: 'if (client.host === undefined) return false;',
  },
  {
    name: 'a volume is taken from a running guest',
    file: 'block-gateway/routing/takeovers.ts',
    from: 'if (head.writeBack === undefined) return undefined;',
    to: 'return undefined;',
  },
  {
    name: 'a shared volume is used before the old lease has ended',
    file: 'block-gateway/routing/takeovers.ts',
    from: 'if (before.gateway !== noHolder) return;',
    to: 'return;',
  },
  {
    name: 'a group is cut without pausing its writes',
    file: 'block-gateway/engine/head/lease.ts',
    from: 'this.pause = resumed.promise;',
    to: '',
  },
  {
    name: 'a fenced gateway keeps its clients',
    file: 'block-gateway/routing/member-writers.ts',
    from: 'for (const writer of resending) writer.cut();',
    to: '',
  },
  {
    name: 'a volume stays behind after a live migration',
    file: 'block-gateway/routing/member-writers.ts',
    from: 'if (isAlone()) guest.cut();',
    to: '',
  },
  {
    name: 'a late write of an abandoned connection is applied',
    file: 'block-gateway/volumes/holder/sessions.ts',
    from: 'one.isSuperseded = true;',
    to: '',
  },
  {
    name: 'a displaced export is not fenced',
    file: 'block-gateway/volumes/holder/holding.ts',
    from: '...holding.fenced, ...exports',
    to: '...holding.fenced',
  },
  {
    name: 'a take keeps the former holder',
    file: 'block-gateway/volumes/holder/holdings.ts',
    from: 'losers = beside === undefined ? rivals : [];',
    to: 'losers = [];',
  },
  {
    name: 'a restore fences no export',
    file: 'block-gateway/volumes/backups/restore.ts',
    from: 'if (writable.length > 0)',
    to: 'if (false)',
  },
  {
    name: 'an export stays fenced after its release',
    file: 'block-gateway/volumes/holder/holdings.ts',
    from: '(one) => !isUnfenced(one)',
    to: '() => true',
  },
  {
    name: 'a session supersedes only connections through other gateways',
    file: 'block-gateway/volumes/holder/sessions.ts',
    from: 'one.isSuperseded = true;',
    to: 'one.isSuperseded ||= one.writer.client.via !== this.writer.client.via;',
  },
];

export const gatewayBugs: readonly Bug[] = planted.map((bug) => ({ ...bug, only: 'gateways' }));
