/**
 * The login phase (RFC 7143, section 6.3). A normal session passes CHAP, and discovery needs no
 * credentials. Only the first request names the initiator and the target.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import { type Failure, isFailure, type Random } from '#common';
import type { Connection } from './connection.ts';
import {
  defaultSegmentBytes,
  flagsOf,
  newHeader,
  opcode,
  opcodeOf,
  type Pdu,
  protocolFailure,
  segmentBytesMax,
  taskTagOf,
} from './pdu.ts';
import { namesOf, type TargetSource } from './target-rows.ts';
import {
  defaultLimits,
  type Keys,
  type Limits,
  negotiate,
  parseKeys,
  renderKeys,
} from './text-keys.ts';

export interface LoginParts {
  find(iqn: string): Promise<TargetSource | undefined>;
  readonly random: Random;
}

/** A login that lacks only its last response. */
export interface Admission {
  /** A discovery session has no source. */
  readonly source: TargetSource | undefined;
  /** The name that all paths of a host share. */
  readonly initiator: string;
  /** The initiator's name and ISID, and the target. */
  readonly nexus: string;
  readonly limits: Limits;
  confirm(): void;
}

export const portalGroupTag = '1';
const stage = { security: 0, operational: 1, fullFeature: 3 } as const;
const [transitFlag, continueFlag] = [0x80, 0x40];
const requestsMax = 32;
const nameBytesMax = 223;
const md5 = '5';
const declarations = ['InitiatorName', 'InitiatorAlias', 'TargetName', 'SessionType'];

/** The status class and detail of a refusal (section 11.13.5), and its cause. */
const refusals = {
  authentication: [0x0201, 'has not passed one-way CHAP'],
  target: [0x0203, 'named a target that does not exist'],
  version: [0x0205, 'uses an unsupported version'],
  parameter: [0x0207, 'sent no valid name for itself or the target'],
  sessionType: [0x0209, 'asked for an unknown session type'],
  session: [0x020a, 'asked for a second connection in a session'],
} as const;
const initiatorError = 0x0200;

export class Login {
  private readonly connection: Connection;
  private readonly parts: LoginParts;
  private readonly limits = defaultLimits();
  private stage: number | undefined;
  private initiator = '';
  private nexus: string | undefined;
  private source: TargetSource | undefined;
  private hasChosenChap = false;
  /** The CHAP identifier, followed by the challenge. */
  private challenge: Buffer | undefined;
  private isAuthenticated = false;
  private hasDeclared = false;
  /** The text of requests with the continue bit. */
  private text: Buffer[] = [];
  private refusalStatus: number = initiatorError;

  constructor(connection: Connection, parts: LoginParts) {
    this.connection = connection;
    this.parts = parts;
  }

  /** Initiators give up after a refusal, so a failure of the cloud gets no response. */
  async run(): Promise<Admission> {
    for (let count = 0; count < requestsMax; count++) {
      const request = await this.connection.next();
      if (opcodeOf(request) !== opcode.login) throw protocolFailure('has not logged in');
      this.connection.expect(request);
      try {
        const admission = await this.answer(request);
        if (admission !== undefined) return admission;
      } catch (error) {
        if (isFailure(error) && error.code === 'iscsi-protocol') {
          const header = responseTo(request, 0);
          header.writeUInt16BE(this.refusalStatus, 36);
          this.connection.respond(header);
        }
        throw error;
      }
    }
    throw protocolFailure('sent too many login requests');
  }

  private async answer(request: Pdu): Promise<Admission | undefined> {
    const flags = flagsOf(request);
    const [current, next] = [(flags >> 2) & 3, flags & 3];
    this.checkHeader(request);
    this.text.push(...request.data);
    const answers = (flags & continueFlag) === 0 ? await this.answerKeys(request) : new Map();
    const text = renderKeys(answers);
    if (text.length > defaultSegmentBytes) throw protocolFailure('sent too many keys');
    const transits = (flags & transitFlag) !== 0 && this.isAuthenticated;
    const header = responseTo(request, (current << 2) | (transits ? transitFlag | next : 0));
    const confirm = () => this.connection.respond(header, [text]);
    if (transits) this.stage = next;
    if (this.stage !== stage.fullFeature) return void confirm();
    // The session's handle is never looked up, since a session has one connection.
    header.writeUInt16BE(1 + this.parts.random.below(0xffff), 14);
    const { source, initiator, nexus = '', limits } = this;
    return { source, initiator, nexus, limits, confirm };
  }

  private checkHeader(request: Pdu): void {
    const flags = flagsOf(request);
    const [current, next] = [(flags >> 2) & 3, flags & 3];
    if (request.header.readUInt8(3) !== 0) throw this.refusal('version');
    if (request.header.readUInt16BE(14) !== 0) throw this.refusal('session');
    this.stage ??= current;
    const mayTransit = (flags & continueFlag) === 0 && next > current && next !== 2;
    const isValid = current === this.stage && current <= stage.operational;
    if (!isValid || ((flags & transitFlag) !== 0 && !mayTransit))
      throw protocolFailure('named an invalid login stage');
  }

  private async answerKeys(request: Pdu): Promise<Keys> {
    const keys = parseKeys(this.text.splice(0));
    const answers: Keys = new Map();
    if (this.nexus === undefined) {
      await this.identify(request, keys);
      if (this.source !== undefined) answers.set('TargetPortalGroupTag', portalGroupTag);
    }
    if (this.stage === stage.security) this.authenticate(keys, answers);
    else if (!this.isAuthenticated) throw this.refusal('authentication');
    for (const [key, offer] of keys) {
      if (declarations.includes(key) || /^(AuthMethod$|CHAP_)/.test(key)) continue;
      const answer = negotiate(key, offer, this.limits);
      if (answer !== undefined) answers.set(key, answer);
    }
    if (this.stage === stage.operational && !this.hasDeclared) {
      const segmentBytes = this.source === undefined ? defaultSegmentBytes : segmentBytesMax;
      answers.set('MaxRecvDataSegmentLength', String(segmentBytes));
      this.hasDeclared = true;
    }
    return answers;
  }

  private async identify({ header }: Pdu, keys: Keys): Promise<void> {
    const nameOf = (key: string) => {
      const name = keys.get(key) ?? '';
      if (name === '' || name.length > nameBytesMax) throw this.refusal('parameter');
      return name.toLowerCase();
    };
    this.initiator = nameOf('InitiatorName');
    const port = `${this.initiator},i,0x${header.toString('hex', 8, 14)}`;
    const type = keys.get('SessionType') ?? 'Normal';
    if (type === 'Discovery') this.isAuthenticated = true;
    else if (type !== 'Normal') throw this.refusal('sessionType');
    else {
      this.source = await this.parts.find(nameOf('TargetName'));
      if (this.source === undefined) throw this.refusal('target');
    }
    this.nexus = `${port} ${this.source?.key ?? ''}`;
  }

  /** Each request must take the next step of section 12.1.3. */
  private authenticate(keys: Keys, answers: Keys): void {
    const { source, challenge } = this;
    const choose = (key: string, value: string) => {
      if (keys.get(key)?.split(',').includes(value) !== true) throw this.refusal('authentication');
      answers.set(key, value);
    };
    if (source === undefined) {
      if (keys.has('AuthMethod')) choose('AuthMethod', 'None');
    } else if (!this.hasChosenChap) {
      choose('AuthMethod', 'CHAP');
      this.hasChosenChap = true;
    } else if (challenge === undefined) {
      choose('CHAP_A', md5);
      this.challenge = this.parts.random.bytes(17);
      answers.set('CHAP_I', String(this.challenge.readUInt8(0)));
      answers.set('CHAP_C', `0x${this.challenge.toString('hex', 1)}`);
    } else if (!this.isAuthenticated) {
      if (!passesChap(keys, source, challenge)) throw this.refusal('authentication');
      this.isAuthenticated = true;
    }
  }

  private refusal(cause: keyof typeof refusals): Failure {
    const [status, reason] = refusals[cause];
    this.refusalStatus = status;
    return protocolFailure(reason);
  }
}

/** An initiator that sends a challenge asks for mutual CHAP, for which a target has no secret. */
function passesChap(keys: Keys, { key, password }: TargetSource, challenge: Buffer): boolean {
  const parts = [challenge.subarray(0, 1), Buffer.from(password), challenge.subarray(1)];
  const expected = hash('md5', Buffer.concat(parts), 'buffer');
  const text = keys.get('CHAP_R') ?? '';
  const response = /^0b/i.test(text)
    ? Buffer.from(text.slice(2), 'base64')
    : Buffer.from(text.slice(2).padStart(2 * expected.length, '0'), 'hex');
  const isRight = response.length === expected.length && timingSafeEqual(response, expected);
  return isRight && keys.get('CHAP_N') === namesOf(key).username && !keys.has('CHAP_C');
}

function responseTo(request: Pdu, flags: number): Buffer {
  const header = newHeader(opcode.loginResponse, taskTagOf(request), flags);
  request.header.copy(header, 8, 8, 14);
  return header;
}
