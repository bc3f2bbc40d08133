/**
 * The advice that `status`, `doctor` and refusals print about machines and disks.
 *
 * A command is in backticks, followed by "on MACHINE" if it must run there. `{fact}` is filled in
 * by the caller; a word in capitals is left to the operator. For each entry, a test creates the
 * state and runs the printed commands (`test/support/printed-advice.ts`).
 */
export const adviceTemplates = {
  // Machines
  'member-down':
    'check its power and network, and run `pileus up` on {machine}. If it is lost for good, run `pileus node remove {machine}`',
  'start-member': 'check its power and network, and run `pileus up` on {machine}',
  'storage-node-down':
    'check its power and network, and that its storage process runs. If it is lost for good, run `pileus ring apply {removals} --wait`, then `pileus node remove {machine}`',
  'find-member':
    'start them. If they have new addresses on another network, run `pileus node find ADDRESS` with the address of one',
  'end-maintenance': 'when the work is done, run `pileus maintenance end {machine}`',
  'add-member': 'run `pileus invite`, and the command that it prints on the new machine',
  'join-again': 'run `pileus invite` on a member, and the command that it prints on this machine',
  'finish-join':
    'run `pileus invite`, and the command that it prints on {machine}, with the options of the first attempt. To give it up, run `pileus node remove {machine}`',
  'replace-member':
    'run `pileus node remove {machine}` on a running member, and join again with a new invitation',
  'prevent-drain': 'To prevent that, run `pileus maintenance start {machine}`',
  'take-over': 'start it, or run `pileus recover` on a running member',
  'convert-nodes':
    'make the storage nodes members: run `pileus invite`, and the command that it prints on each, with --data and the folder of its node.yaml',
  'remove-controller':
    'run `pileus failover switchover`, then `pileus node remove {machine}` on {other}',
  'move-controller': 'To move it here, run `pileus failover switchover --to {machine}`',
  'trust-member':
    'start {missing}. If that is impossible, run `pileus node trust {machine}`, and accept that writes since a snapshot of it may be lost',

  // Disks. `there` is " on MACHINE" in a cluster, and otherwise empty.
  'start-disk': 'run `pileus disk start {device}`{there}',
  'replace-disk': 'mount an empty disk and run `pileus disk replace {device} MOUNT_POINT`{there}',
  'replace-outdated-disk':
    'leave it unchanged until all other devices are healthy, then empty its folder and run `pileus disk replace {device}`{there}',
  'drain-disk': 'copy its data to other devices with `pileus ring apply --drain {device} --wait`',
  'add-disk': 'mount an empty disk, and run `pileus disk add MOUNT_POINT --wait`{there}',
  'unblock-ring':
    'join another machine, or mount an empty disk and run `pileus disk add MOUNT_POINT` on {machine}',
  'free-space': 'free at least {amount} on the file system of {folder} on that machine',

  // The CA
  'rotate-ca':
    "it still holds the key of the cluster's CA. Unless its disks were erased, disconnect it and run `pileus ca rotate`",
  'resume-ca-rotation':
    'give ca.pem from the data folder, which has both CAs, to all clients that trust the old one, then run `pileus ca rotate`',
  'rotate-ca-without': 'start what is down, or go on with `pileus ca rotate {options}`',
  'catch-up-ca': 'before it starts again, run `pileus ca issue {machine} FOLDER`',

  // Clocks
  'confirm-clock': 'if `pileus clock` shows the right system time, run `pileus clock confirm`',

  // The ring
  rebalance: 'run `pileus ring apply --wait`',
  'set-replicas': 'run `pileus ring apply --replicas {replicas} --wait`',
  'remove-devices': 'run `pileus ring apply {removals} --wait`',
  'resume-ring-change': 'run `pileus ring resume`',

  // Losses
  recover: 'run `pileus recover --accept-loss`; without that flag, it only shows what may be lost',
  'accept-disk-loss':
    'run `pileus disk accept-loss {devices} --yes`; without that flag, it only shows what may be lost',
} as const;

export type AdviceId = keyof typeof adviceTemplates;

type FactsIn<Text> = Text extends `${string}{${infer Fact}}${infer Rest}`
  ? Fact | FactsIn<Rest>
  : never;

export function advice<Id extends AdviceId>(
  id: Id,
  facts: Readonly<Record<FactsIn<(typeof adviceTemplates)[Id]>, string | number>>,
): string {
  return adviceTemplates[id].replace(/\{(\w+)\}/g, (_, name) => String(Reflect.get(facts, name)));
}
