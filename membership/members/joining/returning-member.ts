/**
 * A machine that brings disks of the cluster takes the place of a member that is away, under that
 * member's name and ID. The ring stays as it is, so nothing is copied but what the disks have
 * missed. No quorum is needed, since the members may all have lost their system disks.
 */
import { type Static, Type } from 'typebox';
import { type Clock, type Random, randomHex } from '#common';
import { deviceName } from '../../folder/device-name.ts';
import { staleText } from '../../folder/link-device.ts';
import { mapMismatch } from '../../map-release.ts';
import { hashOf, isTokenValid, tokenLifeUs } from '../../nodes/join-tokens.ts';
import { isSameBaseAddress } from '../../ports.ts';
import {
  activeMembers,
  encodeRecord,
  findOwner,
  isCurrentDisk,
  type MemberEntry,
} from '../../record/cluster-record.ts';
import { version } from '../../version.ts';
import { stateIn } from '../liveness/verdict.ts';
import type { MemberCore } from '../member-core.ts';
import { refuse } from './admit-node.ts';
import { JoinRequest, joinAddress } from './join-request.ts';

const { secret, host, portBase } = JoinRequest.properties;

export const ReturnRequest = Type.Object({
  secret,
  host,
  portBase,
  version: JoinRequest.properties.version,
  clusterId: Type.String({ maxLength: 64 }),
  disks: Type.Array(
    Type.Object({ id: Type.Integer({ minimum: 0 }), mark: Type.String({ maxLength: 64 }) }),
    { minItems: 1, maxItems: 256 },
  ),
});
export type ReturnRequest = Static<typeof ReturnRequest>;

type Applicant = Pick<ReturnRequest, 'disks'> & Partial<Pick<ReturnRequest, 'host' | 'portBase'>>;

/** The member at the machine's address, or else the one that had most of its disks. */
export function chooseMember(vacant: readonly MemberEntry[], applicant: Applicant) {
  const { host = '', disks } = applicant;
  const rankOf = (member: MemberEntry) =>
    isSameBaseAddress(member, { host, portBase: applicant.portBase ?? member.portBase })
      ? Number.MAX_SAFE_INTEGER
      : member.devices.filter(({ id }) => disks.some((disk) => disk.id === id)).length;
  const [member] = vacant.toSorted((one, other) => rankOf(other) - rankOf(one));
  return member && { member, isRelated: rankOf(member) > 0 };
}

/** The others notice at different moments that a member was switched off. */
const verdictMs = 8_000;

export class ReturningMembers {
  private readonly core: MemberCore;
  /** The end of each token that was issued without a controller, by the hash of its secret. */
  private readonly tokens = new Map<string, number>();
  /** By member ID: the machine that took its place, and may not have started yet. */
  private readonly taken = new Map<string, { address: string; untilUs: number }>();

  constructor(core: MemberCore) {
    this.core = core;
    core.mesh.follow(() => {
      for (const { name, id } of core.mesh.list())
        if (core.mesh.isReachable(name)) this.taken.delete(id);
    });
  }

  invite(random: Random): string {
    const { clock } = this.core;
    for (const [hash, untilUs] of this.tokens)
      if (!isTokenValid(clock, untilUs)) this.tokens.delete(hash);
    const secret = randomHex(random, 24);
    this.tokens.set(hashOf(secret), clock.latestUs() + tokenLifeUs);
    return secret;
  }

  hasInvited(secret: string): boolean {
    return isValid(this.core.clock, this.tokens.get(hashOf(secret)));
  }

  /** The caller has checked the secret. */
  async admit(request: ReturnRequest): Promise<{ id: string; record: string }> {
    const { core } = this;
    this.check(request);
    await core.waitUntil(() => this.choose(request) !== undefined, verdictMs);
    const member = this.choose(request);
    if (member === undefined) {
      const owners = request.disks.map(({ id }) => findOwner(core.record.value, id)?.name);
      throw refuse(
        `The disks belong to ${[...new Set(owners)].join(', ')}, which still runs or was replaced already. Join without them, then add each with \`pileus disk add MOUNT_POINT\``,
      );
    }
    const untilUs = core.clock.latestUs() + tokenLifeUs;
    this.taken.set(member.id, { address: joinAddress(request), untilUs });
    // The returning machine knows no current address yet, so this member calls first.
    core.addresses.learn(member, { host: request.host, portBase: request.portBase });
    core.updateMesh();
    core.log.warn({ member: member.name, host: request.host }, 'a member returns with its disks');
    return { id: member.id, record: encodeRecord(core.record.state) };
  }

  private check({ version: theirs, clusterId, disks }: ReturnRequest): void {
    const { value } = this.core.record;
    if (mapMismatch(this.core.membership.map, 'The machine', theirs) !== undefined)
      throw refuse(
        `Version ${theirs} is not compatible with the cluster's ${version}. Install the same version`,
      );
    if (clusterId !== value.map.clusterId)
      throw refuse(
        'The disks belong to another cluster. Use a token of that cluster, or empty disks',
      );
    const stale = disks.find((disk) => !isCurrentDisk(value, disk));
    if (stale !== undefined) throw refuse(staleText(`The disk of ${deviceName(stale.id)}`));
  }

  private choose(request: ReturnRequest): MemberEntry | undefined {
    const { core } = this;
    const address = joinAddress(request);
    const away = activeMembers(core.record.value).filter(
      ({ name }) => !core.mesh.isReachable(name) && stateIn(core.mesh.verdict(), name) === 'down',
    );
    const takerOf = ({ id }: MemberEntry) =>
      isValid(core.clock, this.taken.get(id)?.untilUs) ? this.taken.get(id)?.address : undefined;
    const earlier = away.find((member) => takerOf(member) === address);
    const chosen = chooseMember(
      away.filter((member) => takerOf(member) === undefined),
      request,
    );
    // In a working cluster, a member that has nothing to do with these disks may only be rebooting.
    const isFree = chosen?.isRelated === true || core.controller === undefined;
    return earlier ?? (isFree ? chosen?.member : undefined);
  }
}

const isValid = (clock: Clock, untilUs: number | undefined): boolean =>
  untilUs !== undefined && isTokenValid(clock, untilUs);
