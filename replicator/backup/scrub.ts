/**
 * One run of the rolling scrub.
 *
 * 1. Check the oldest backup, and what each later one adds, and read the slice that is due. While
 *    the volumes' data is listed as in a run that found no damage, the listing replaces the check
 *    of that data.
 * 2. If any file is damaged, work out which backups name that file.
 * 3. Store the result at the target, and here with the new position. The marks of files that are
 *    sound or unused are dropped.
 */
import { hash } from 'node:crypto';
import { BackupCheck, sampleBytes } from './check-backup.ts';
import type { CloudParts } from './cloud-parts.ts';
import { findScrub, marksMax, publishDamage, updateScrub } from './marks.ts';
import { readListing } from './repository/data-files.ts';
import { listBackups } from './repository/manifests.ts';
import { listedVolumeData } from './repository/named-files.ts';
import { planSlice } from './schedule.ts';
import { newProof, type Proof } from './schemas.ts';
import type { BackupRun } from './writing/write-backup.ts';

const flood = { count: 1, examples: [`any file, since ${marksMax} or more were found damaged`] };

/** Returns what the run has read, and the damage of the newest backup. */
export async function* scrub(parts: CloudParts, run: BackupRun): AsyncGenerator<undefined, Proof> {
  const { repository, access, signal, newest } = run;
  const { clock } = parts.objects.internals.context;
  const before = await findScrub(parts, access);
  const proof = newProof(newest?.id ?? '', clock.latestUs());
  const listed = await listBackups(repository);
  const givenUp = listed.flatMap(({ id, manifest }) =>
    manifest && manifest.summary.startedUs <= before.floodedUs ? id : [],
  );
  // A prune deletes the oldest backup first, and never the backup that was checked last. Other
  // absences are damage.
  const known = [proof.id, before.checked || proof.id];
  for (const { id, manifest } of listed)
    known.push(id, manifest && manifest.parent > (listed[0]?.id ?? '') ? manifest.parent : id);
  const ids = [...new Set(known)].filter((id) => !givenUp.includes(id)).sort();
  const listing = await readListing(repository);
  const isIdle = listing.ofVolumes !== '' && listing.ofVolumes === before.digest;
  const newBytes = Math.min(sampleBytes, isIdle ? (newest?.sentBytes ?? 0) : sampleBytes);
  const leastBytes = run.proof?.id === proof.id ? 0 : newBytes;
  const { slice, next } = planSlice(clock, run, { ...before, bytes: listing.bytes, leastBytes });
  const marks = new Set(before.marks);
  const checking = { ...parts, access, repository, signal, listing, marks, slice, proof };
  const ofListing = isIdle && before.checked && slice.to < 1 && new BackupCheck(checking, '');
  if (ofListing) yield* ofListing.run(listedVolumeData(repository));
  const settled = ofListing && ofListing.bad.size === 0 ? before.checked : '';
  const bad = new Set<string>();
  let [oldest, last]: (BackupCheck | undefined)[] = [];
  for (const id of ids) {
    const check = new BackupCheck({ ...checking, settled }, id);
    yield* check.run(check.files(last));
    for (const path of check.bad) bad.add(path);
    [oldest, last] = [oldest ?? check, check];
  }
  const digest = bad.size > 0 ? hash('md5', [...bad].sort().join()) : listing.ofVolumes;
  const damaged = givenUp.map((id) => ({ id, isWorse: true }));
  for (const id of bad.size > 0 ? ids : []) {
    if (digest === before.digest && id <= before.checked && id !== proof.id) {
      damaged.push(...before.damaged.filter((one) => one.id === id));
      continue;
    }
    const check = new BackupCheck({ ...checking, marks: bad, slice: { from: 0, to: 0 } }, id);
    yield* check.run();
    const isWorse = givenUp.length > 0 || [...check.bad].some((path) => !oldest?.bad.has(path));
    if (check.bad.size > 0) damaged.push({ id, isWorse });
    if (id === proof.id) proof.damage = check.damage;
  }
  // Damage that a former writer found has no marks here, and so is not known to be repaired.
  const isOthers = (id: string) => ids.includes(id) && !before.damaged.some((one) => one.id === id);
  await publishDamage(parts, repository, (published) => [
    ...published.filter(isOthers),
    ...damaged.map(({ id }) => id),
  ]);
  await updateScrub(parts, access, (present) => {
    const left = present.marks.filter((path) => bad.has(path) || !marks.has(path));
    const isCurrent = present.floodedUs === before.floodedUs && left.every((path) => bad.has(path));
    return { ...next, marks: left, digest, damaged, checked: isCurrent ? proof.id : '' };
  });
  return givenUp.includes(proof.id) ? { ...proof, damage: flood } : proof;
}
