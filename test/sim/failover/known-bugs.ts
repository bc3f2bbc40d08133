/** Planted bugs of terms, leases and the SQLite log. */
const candidate = 'failover/election/candidate.ts';
const log = 'failover/ring-log/ring-log.ts';

const edits = [
  [
    'a controller outlasts its lease',
    candidate,
    'const holdMs = 12_000;',
    'const holdMs = 25_000;',
  ],
  [
    'a lease is counted from the response',
    candidate,
    "'won') return;\n    this.holdUntil(requestedMs",
    "'won') return;\n    this.holdUntil(clock.monotonicMs()",
  ],
  [
    'a slow takeover is not checked again',
    candidate,
    'if (!this.isElected) await',
    'if (false) await',
  ],
  [
    'a controller hands over before it resigns',
    candidate,
    "await this.resign('it hands over', 'orderly');",
    '',
  ],
  ['a failing controller keeps its lease', candidate, 'this.keepsFailing() &&', 'false &&'],
  ['a deposed controller appends to the log', log, 'throw fenced(head);', ';'],
  ['an old term reopens the log', log, 'if (present.term > term) throw fenced(present);', ''],
  ['a restart reuses log positions', log, 'term, epoch: present.epoch + 1', 'term'],
  [
    'a returning controller trusts its file',
    log,
    'position !== head.last',
    'position === undefined',
  ],
  [
    'a rolled back transaction stays in the log',
    log,
    'await this.moveHead({ last: position });',
    'await this.moveHead({ last: position }); this.last = position;',
  ],
  [
    'entries after the snapshot are trimmed',
    log,
    'to: snapshot.position',
    'to: this.nextPosition()',
  ],
] as const;

export const failoverBugs = edits.map(([name, file, from, to]) => ({
  name,
  file,
  from,
  to,
  only: 'failover' as const,
}));
