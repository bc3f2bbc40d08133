/**
 * Sends a release to every member and has each member check the release, before any member is
 * changed.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { ifThere, messageOf, randomHex } from '#common';
import type { Progress } from '#wire/operator/protocol';
import type { MembershipArguments } from '../../call-table.ts';
import type { Release } from '../../call-types.ts';
import type { MemberContext } from '../../members/member-interfaces.ts';
import { findUpgrade, refuseOtherWork, type UpgradeRequest } from '../../record/planned-work.ts';
import { cannotUpgrade } from './installation.ts';
import { agentOf, digestOf, ownInstallation } from './upgrade-agent.ts';

type UpgradeArguments = MembershipArguments<'upgrade-start'>;

const packageBytesMax = 2 * 1024 ** 3;

export async function stageUpgrade(
  member: MemberContext,
  request: UpgradeArguments,
  report: (progress: Progress) => void,
): Promise<UpgradeRequest> {
  const { shared, peers, folder, context } = member;
  const release = await releaseOf(member, request);
  await shared.shareFiles();
  const settings = ifThere(() => fs.readFileSync(folder.path('settings.yaml'), 'utf8'));
  const target = createHash('sha256')
    .update(JSON.stringify([release ?? ownInstallation(member.program).version, settings]))
    .digest('hex');
  const known = findUpgrade(shared);
  if (known?.state === 'running' && known.target === target) return known;
  refuseOtherWork(shared);
  const versions = new Map<string, string>();
  for (const { name } of peers.list()) {
    report({ what: `Checking ${name},`, done: 0, total: 0, unit: 'steps' });
    if (!peers.isReachable(name)) {
      if (request.allowDowntime) continue;
      throw cannotUpgrade(
        `Member ${name} is down, so the cloud may stop while another restarts. Start it, or add --allow-downtime to go on without it`,
      );
    }
    const content = request.package === undefined ? undefined : contentOf(request.package);
    try {
      versions.set(name, await agentOf(member, name).stage(release, content));
    } catch (error) {
      throw cannotUpgrade(`Member ${name} failed its check: ${messageOf(error)}`);
    }
  }
  if (new Set(versions.values()).size > 1)
    throw cannotUpgrade(
      `The members have different versions installed (${[...versions].map((one) => one.join(' ')).join(', ')}). Install one on all of them with pileus upgrade RELEASE`,
    );
  const { allowDowntime = false, timeoutS } = request;
  return { attempt: randomHex(context.random, 8), target, release, allowDowntime, timeoutS };
}

async function releaseOf(
  member: MemberContext,
  { package: file, revision }: UpgradeArguments,
): Promise<Release | null> {
  if (file !== undefined) {
    const stats = fs.statSync(file, { throwIfNoEntry: false });
    if (stats?.isFile() !== true || stats.size > packageBytesMax)
      throw cannotUpgrade(`The package ${file} is missing or exceeds 2 GiB. Check its name`);
    return { kind: file.endsWith('.deb') ? 'debian' : 'npm', id: await digestOf(file) };
  }
  const installation = ownInstallation(member.program);
  if (revision === undefined || (revision === 'HEAD' && installation.kind !== 'git')) return null;
  return { kind: 'git', id: await installation.resolve(revision) };
}

async function* contentOf(file: string): AsyncGenerator<Buffer> {
  yield* fs.createReadStream(file, { highWaterMark: 1024 ** 2 });
}
