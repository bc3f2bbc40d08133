/** What `pileus region` says about identity. */
import { commandName } from '#common/system/environment';
import type { DiscardedIdentityChanges, RegionRemoved } from '#replicator/regions/region-status';
import { renderTable } from '../table.ts';

const changesMax = 50;

const reasons: Readonly<Record<string, string>> = {
  'former-home': 'only the former home had it',
  restore: 'it was newer than the restored backup',
  conflict: 'it conflicts with a change in another region',
  'revoked-credential': 'it was made with a revoked credential',
};

export function renderDiscarded(reports: readonly DiscardedIdentityChanges[]): string[] {
  return reports.flatMap(({ at, region, total, changes }) => [
    `identity: changes that were discarded at ${at}, when the home met those of ${region}. Repeat the ones that you need:`,
    ...renderTable(
      ['kind', 'name', 'was', 'discarded because'],
      changes
        .slice(0, changesMax)
        .map(({ kind, name, change, reason }) => [kind, name, change, reasons[reason] ?? reason]),
    ).split('\n'),
    ...(total > changesMax ? [`${total} in all: --json lists more, and the home's log all.`] : []),
  ]);
}

export function renderRemovedSecrets({ region, tokens_refused }: RegionRemoved): string[] {
  return [
    tokens_refused
      ? `Tokens that ${region} has issued or will issue are refused here, and in each region that has heard of the removal.`
      : `Tokens that ${region} issues are still accepted here, until the control plane runs and reaches identity's home.`,
    `Its disks still have every user's password hash, S3 secret keys and TOTP secrets, the hashes of application credentials, and LDAP bind passwords. Unless they are erased or trusted, replace these, beginning with: ${commandName} user rotate-admin`,
  ];
}
