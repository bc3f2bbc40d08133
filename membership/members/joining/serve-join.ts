/**
 * Answers a machine that connects with a member's token. It is not authenticated, so nothing
 * happens before its token is checked.
 */

import type { TLSSocket } from 'node:tls';
import { Value } from 'typebox/value';
import { type Clock, Failure, type Logger } from '#common';
import { serveCalls } from '#wire';
import { advice } from '../../advice/advice.ts';
import { refuse } from './admit-node.ts';
import { JoinRequest, type JoinResponse, joinAddress } from './join-request.ts';
import type { JoinSecrets } from './peer-secret.ts';
import { ReturnRequest } from './returning-member.ts';

export interface JoinParts {
  readonly clock: Clock;
  readonly secrets: JoinSecrets;
  readonly log: Logger;
  /** `ownHost` is the address at which the machine reached this member. */
  admit(application: JoinRequest, ownHost: string): Promise<JoinResponse>;
  /** Absent on a machine that is not a member yet. */
  readonly returning: ReturningParts | undefined;
}

export interface ReturningParts {
  hasInvited(secret: string): boolean;
  admit(request: ReturnRequest): Promise<JoinResponse & { readonly id: string }>;
}

const applyMsMax = 10_000;
const applicationBytesMax = 128 * 1024;

export async function serveJoin(socket: TLSSocket, parts: JoinParts): Promise<void> {
  const { clock } = parts;
  const ownHost = (socket.localAddress ?? '').replace(/^::ffff:/, '');
  const startedMs = clock.monotonicMs();
  const join = async (application: unknown) => {
    if (!Value.Check(JoinRequest, application)) throw invalid();
    if (parts.returning?.hasInvited(application.secret) === true)
      throw refuse(
        `The cluster had no controller when it issued this token, which admits only machines that bring its disks. If those are lost, ${advice('recover', {})}`,
      );
    parts.secrets.check(application.secret, joinAddress(application));
    watch.cancel();
    return parts.admit(application, ownHost);
  };
  const rejoin = async (request: unknown) => {
    const { returning, secrets } = parts;
    if (!Value.Check(ReturnRequest, request)) throw invalid();
    if (returning?.hasInvited(request.secret) !== true)
      secrets.check(request.secret, joinAddress(request));
    watch.cancel();
    if (returning !== undefined) return returning.admit(request);
    throw refuse(
      'The disks hold devices, and this cloud has no other members. Join with empty disks',
    );
  };
  const serving = serveCalls(socket, { join, rejoin }, { clock, log: parts.log });
  const limit = () => {
    const isLate = clock.monotonicMs() - startedMs > applyMsMax;
    if (isLate || socket.bytesRead > applicationBytesMax) serving.close();
    else watch = clock.after(100, limit);
  };
  let watch = clock.after(100, limit);
  await serving.ended;
  watch.cancel();
}

const invalid = (): Failure =>
  new Failure(
    'invalid',
    'bad-hello',
    "The join request is invalid. Install the cluster's version of Pileus",
  );
