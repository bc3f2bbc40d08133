# Mutants that give the same results as the original, by file and name, each with its reason.
# "Shortcut" means that the condition only saves work, and "Type" that only the compiler needs it.

quorum/quorum.ts:
  'thresholdsOf: known !== undefined -> false': Shortcut. The table holds the values of the formula.
  'no: compareVersions(by, newest) > 0 -> >=': It replaces a version with an equal one.
  'verdict: open > 0 -> >=': Too few have accepted, so the first operand implies it.
  'verdict: open > 0 -> true': Too few have accepted, so the first operand implies it.
quorum/failure-domains.ts:
  'constructor: count(this.rackOf) < this.machines -> <=': Racks of one machine each are the same domains as the machines.
  'constructor: count(this.rackOf) < this.machines -> true': Racks of one machine each are the same domains as the machines.
quorum/rows/row-register.ts:
  'settle: present === undefined -> false': Type. If no reply has a row, a majority agrees, so it is settled.
  'stabilize: present === undefined -> false': If no reply has a row, a majority agrees, so it is settled.
  'checkSpace: isFailure(error) -> true': Type. Only a Failure has this code.
  "checkNotRefilling: reply.outcome !== 'ok' -> false": Type. A rejection has no field `refilling`.
  'isNewer: compareVersions(version, than) > 0 -> >=': The caller has found that no attempt has this version.
quorum/rows/row-reader.ts:
  'attempt: body -> true': Shortcut. Replies without a body have nothing to give back.
  'attempt: body -> false': The garbage collector frees a buffer that does not return to its pool.
  'giveBackBody: row?.body !== undefined -> false': The garbage collector frees a buffer that does not return to its pool.
  'attempt: first.unused.length > 0 -> true': Shortcut. Asking no further replica adds no reply.
  'complete: newest.bodyLength === 0 -> false': Shortcut. An empty row counts as whole, so nothing is fetched.
  'writeBack: isFailure(error) -> true': Type. Only a Failure has this code.
  'repairLater: seen.holders === seen.answers.length -> false': Shortcut. The loop then finds no stale reply.
  'tally: isWhole(value) -> true': Shortcut. `fetchBody` looks for the whole reply again.
  'tally: isWhole(value) -> false': Shortcut. `fetchBody` looks for the whole reply again.
quorum/rows/row-writer.ts:
  'send: isLent(write.body) -> true': Shortcut. Sharing and giving back ignore a buffer that is not lent.
  "replacedBy: value.outcome === 'ok' -> true": Type. A quorum's answers are acceptances.
quorum/erasure/put-fragments.ts:
  'store: frees === true -> true': Type. A device treats an absent and a false `frees` alike.
  'store: !mayWait -> true': A spare has just been chosen because it is not suspended.
quorum/erasure/erasure-writer.ts:
  'copyToOwners: owner === undefined -> false': Type. Every fragment has an owner.
  'send: for (const runs of encoded) -> once': The garbage collector frees a buffer that does not return to its pool.
quorum/gather.ts:
  'remove: at >= 0 -> true': A replica is missing only after all were left behind, and the list then stays empty.
  'readOrder: replica === undefined -> false': Type. The index is within the list.
  'readOrder: last.length === 0 -> false': Shortcut. It saves a copy.
  'decide: this.done -> false': The replies return before it when the round has ended.
storage-node/register.ts:
  'decideAccept: order < 0 -> <=': The line before returns for 0.
  'newer: compareVersions(a, b) >= 0 -> >': It chooses between equal versions.

quorum/fences.ts:
  'raise: this.cover?.placement !== placement -> true': Shortcut. The same placement has the same cover.
quorum/rows/held-references.ts:
  'put: value.heldSinceUs === undefined -> false': Shortcut. A write without references is never late.
  'checkNotLate: isFailure(error) -> true': Type. Only a Failure has this code.
quorum/blobs/fenced-lookup.ts:
  'decide: !waiting.delete(replica) -> false': Shortcut. The promise is already resolved, with a copy of the replies.
objects/epochs/container-fences.ts:
  'hasRisen: this.tick > sinceTick -> >=': Shortcut. No slot has learned its epoch after the present tick.
  'hasRisen: this.tick > sinceTick -> true': Shortcut. No slot has learned its epoch after the present tick.
  'atLeast: decodeCounter(present) < epoch -> <=': It writes the counter's own value.

objects/versions/change-versions.ts:
  'commit: version.isNull -> false': '`nullOrderOf` ignores the field of a null version.'
  'commit: written === undefined -> false': Type. A row that was written has a version.
proxy/s3/config/object-lock.ts:
  'lockOfWrite: mode !== undefined -> true': Type. `checkBoth` has refused a date without a mode.
  'lockOfWrite: until !== undefined -> true': Type. `checkBoth` has refused a mode without a date.

storage-node/blobs/block-sums.ts:
  'sumsOf: chunks.length === 1 -> false': Shortcut. `BlockSums` builds the same table.
  'sumsOf: only.length < sharedBytesMin -> <=': Shortcut. `BlockSums` builds the same table.
  'sumsOf: only !== undefined && only.length > 0 && only.length < sharedBytesMin -> false': Shortcut. `BlockSums` builds the same table.
  'combineBlockSums: at === 0 -> false': Shortcut. The product with a sum of 0 is 0.
  'combineBlockSums: left >= blockBytes -> >': Shortcut. `pastBlock` is that power.
  'product: left < 0 -> <=': The loop ends at 0.
storage-node/blobs/block-reader.ts:
  'read: isCold -> false': Shortcut. A cold read yields anyway.
  'read: turn !== undefined -> true': Shortcut. It saves a microtask.
  'read: at < bytes -> <=': The further piece is empty.
  'read: at >= bytes -> >': The further read is empty.
storage-node/blobs/is-intact.ts:
  'isIntact: at < length -> <=': The further piece is empty.
  'isIntact: at === 0 -> true': Later pieces are read with some bytes before them, which are not used.
storage-node/log/record.ts:
  'encodeRecord: last?.fields === fields -> false': Shortcut. The same fields give the same header.
  'sumOf: bytes.length === 0 -> false': Shortcut. The CRC of nothing is 0.
proxy/s3/body/open-body.ts:
  'openBody: length !== undefined -> true': Type. An undefined length is not greater than the limit.
  "openBody: payload.kind === 'chunked' -> true (2)": Type. Other payloads have no field `trailers`.
  "openBody: payload.kind === 'sha256' -> true": Type. Other payloads have no field `hash`.
  'compare: running === undefined -> false': Type. There is then neither a declared checksum nor a fallback.
  'compare: fallback !== undefined -> true': Type. A checksum runs only for one of the two.

proxy/access/decide.ts:
  'decideAs: hasPolicies(identity, resource) -> true': Shortcut. A search of no policies finds nothing.
  'decideSigned: hasPolicies(undefined, resource) -> true': Shortcut. A search of no policies finds nothing.
  'hasPolicies: !isUnrestricted(identity) || trust !== undefined || (bucket !== undefi -> true': Shortcut. A search of no policies finds nothing.
  'hasPolicies: rightsOf(bucket).policy.length > 0 -> true': Shortcut. A search of no policies finds nothing.
  'keepsPolicy: bucket !== undefined -> true': Type. Only a bucket's policy can deny these actions to an unrestricted caller.
  'decideSigned: signer -> true': Type. Without a signer, `ofSigner` is undefined too.
proxy/access/caller.ts:
  'ownPrefix: !account.endsWith(projectId) -> false': Shortcut. The next line compares the whole name.
proxy/access/policy-search.ts:
  'findSignerDeny: bucket === undefined -> false': Type. A signed request meets a policy only on a bucket.
  'searchResourcePolicy: !principals.inverted -> true': An inverted statement does not apply to those whom it names.
proxy/access/acl-grants.ts:
  'whyNoAclGrant: limits.ignoresPublic -> true': Shortcut. It repeats the search that has just failed.
  'whyNoAclGrant: limits.hasVersions -> true': Shortcut. It repeats the search that has just failed.
  'findS3Grant: !isActionSet(set) -> false': Type. An unknown set includes no action.
proxy/access/entries.ts:
  'findReferrerEntry: referer !== undefined -> true': Type. "undefined" is no URL.
proxy/s3/access/evaluate-policy.ts:
  'named: ofAccount === undefined -> false': Shortcut. No number matches an undefined project.
  "substitute: !text.includes('${') -> false": Shortcut. There is nothing to replace.
  'substitute: question.effort.spend(filled.length) -> true': Shortcut. A spent budget denies, whatever the text is.
proxy/s3/sigv4/authenticate.ts:
  'authenticateHeader: found instanceof Promise -> true': Shortcut. It saves a microtask.
  'authenticateHeader: beginning !== undefined -> true': Type. An undefined beginning is never looked up.
  'headerTime: date === undefined -> false': Type. Undefined matches neither form of a date.
proxy/s3/sigv4/request-time.ts:
  'parseAmzDate: text !== lastText -> true': Shortcut. The same text has the same time.

replicator/devices/copy/partition-repairer.ts:
  'stillFresh: target === undefined -> false': Type. A row is copied only if it has a target.
replicator/devices/compare/stripes.ts:
  'stripesOn: fragment === undefined -> false': Type. A merge yields only what one of its lists has.
  'stripesOn: !isFragmentId(fragment.id) -> false': Shortcut. `stripeOf` skips a blob without a code.
  'stripeOf: code === undefined -> false': Type. The ID of a fragment has a code.
  'isCrowded: stranded.size === 0 -> false': Shortcut. The primaries alone have at most m fragments in a domain.
replicator/devices/copy/stripe-repairer.ts:
  'repair: lacking.length > 0 || strange.length > 0 -> true': Shortcut. `repairOne` checks all of it again.
  'heal: code === undefined -> false': Type. The ID of a fragment has a code.
  'repairBatch: batch.length === 0 -> false': Shortcut. An empty batch has no incomplete blobs.
  'bring: holder !== owner -> true': A fragment is brought only if its owner is not among the holders.
  'handBack: owner === undefined -> false': Type. The state of an undefined device is unknown, which keeps the fragment.
replicator/devices/reclaim/roots.ts:
  'openPartition: from === undefined -> false': Type. A device treats an absent and an undefined `from` alike.
replicator/devices/reclaim/suspects.ts:
  'hasAnyWaited: sinceMs !== undefined -> true': Type. The time since undefined is NaN, which has not waited.
replicator/devices/reclaim/orphan-rows.ts:
  'findDeletedOwners: last.named !== key -> true': '`mergeLines` yields no line twice.'
replicator/devices/reclaim/pass.ts:
  'mark: marking !== undefined -> true': Shortcut. It saves a microtask.
  'mark: page.tombstones.length > 0 -> true': Shortcut. An empty page queues nothing.
  'free: for (const peer of layout.peersOf([device])) -> once': One device has at most one peer.
objects/versions/deletion-rule.ts:
  'checkDeletionRule: !isLatest -> true': Shortcut. No version is newer than the latest.
  'checkDeletionRule: isLatest -> true': Shortcut. The search would find the latest version.
  'rollbackEndUs: info.modifiedUs > fromUs -> >=': The history also dates a write of the same microsecond, one microsecond later.
objects/versions/delete-version.ts:
  'withoutVersions: top !== undefined -> true': Type. A name that has a version has a top.
proxy/s3/lifecycle/rule-match.ts:
  'matchesObject: sizeAbove !== undefined -> true': Type. A comparison with undefined is false.
  'matchesObject: sizeBelow !== undefined -> true': Type. A comparison with undefined is false.
  'matchesObject: tags.length === 0 -> false': Shortcut. Every one of no tags matches.
  'commonPrefix: characters.length === 0 -> false': Every name has the empty prefix.
proxy/s3/lifecycle/expire-objects.ts:
  'expireObjects: after === undefined -> false': Type. A listing treats an absent and an undefined marker alike.
  'expireObjects: entry.name === undefined -> false': Type. A listing without a delimiter has no prefixes.
  'expireObjects: last !== undefined -> true': Type. A page that has a successor is not empty.
proxy/s3/lifecycle/expire-versions.ts:
  'expireVersions: name === undefined -> false': Type. No entry continues a run without a name.
  'expireVersions: name === undefined -> false (2)': Type. A listing treats an absent and an undefined marker alike.
  'expireVersions: position === undefined -> false': Type. A listing treats an absent and an undefined marker alike.
  'expireVersions: entry.prefix === undefined -> true': Type. A listing without a delimiter has no prefixes.
  'expireVersions: last === undefined -> false': Type. A page that has a successor is not empty.
  'expireVersions: run === undefined -> false': Type. A page that has a successor is not empty.
  'isExpired: noncurrentSinceUs !== undefined -> true': Type. Undefined gives a due time of NaN, which has not passed.
objects/blobs/container-rows.ts:
  'readRange: for (const set of sets) -> once': Shortcut. The outer loop reads the map again, and continues with the next set.
  'readRange: after === undefined -> false': Type. A listing treats an absent and an undefined marker alike.
objects/blobs/deletion-queue.ts:
  'add: soleIn !== 0 -> true': Shortcut. An entry without the field means 0.
  'add: claim !== undefined -> true': Type. An undefined claim is read and stored as none.
  'note: holdsObject(row) -> true': Shortcut. A delete marker has no blobs of its own.
objects/blobs/read-leases.ts:
  'isLeased: row === undefined -> false': Deleting a missing row writes nothing.

objects/blobs/blob-shares.ts:
  'change: row === undefined -> false': Deleting a missing row writes nothing.
  'refAt: of === undefined -> false': Type. The third part is then missing too.
  'refAt: partition === undefined -> false': Type. The third part is then missing too.
block-gateway/engine/segments/deletion.ts:
  'deleteVolumeBlobs: await context.openMarkers.remove(volumeId) -> removed': The next start drops the marker of a volume that is not open here.
  'deleteUnpinnedBlobs: keptBytes === head.keptBytes -> false': Shortcut. The deletions would be repeated.
  'deleteUnpinnedBlobs: !headNeeds(head, checkpoint) -> true': A checkpoint is retired only when the head no longer refers to it.

objects/move-object.ts:
  'checkUpload: uploadId === undefined -> false': Shortcut. No upload has the ID "undefined".
objects/uploads/complete-upload.ts:
  "isClaimed: state !== 'completing' -> false": An open upload is always written without a claim.
objects/import/reconcile-key.ts:
  'unlessLocked: isFailure(error) -> true': Type. Only a Failure has this code.
  'updateFields: isFailure(error) -> true': Type. Only a Failure has this code.
  'reconcileVersion: old -> true': Type. Only an existing copy can have the same content.
replicator/backup/repository/prune.ts:
  'prune: manifests.get(manifest.parent) === undefined -> true': Shortcut. Of earlier generations, a backup names only files that its parent names.
block-gateway/volumes/backups/backup-series.ts:
  'delete: folderOf(backup) !== folder.path -> false': '`isOwn` compares the folder too.'
  'pinOf: isFailure(manifest) -> false': Type. A Failure has no version.
server/data-plane/backup/cloud-volumes.ts:
  'findNext: for await (const { id, name } of this.indexOf(project, afterId)) -> once': The first round returns.
  'isExpired: name !== undefined -> true': Type. A comparison with undefined is false.
  'prune: at < lastExpired -> <=': The last expired backup has a name, so it is complete.
