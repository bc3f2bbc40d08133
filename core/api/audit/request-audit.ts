/** The audit record of one request. */
import type { FastifyRequest } from 'fastify';
import type { Clock, Logger } from '#common';
import type { AuditRecord } from '#common/audit/audit-record';
import { addressOf, globalIdOf, pathOf } from '../request-parts.ts';
import type { ApiReply, Caller, Route } from '../routes.ts';
import { type AuditSubject, auditSubjectOf, claimedBy, resourceOf } from './subject.ts';

export interface AuditParts {
  readonly clock: Clock;
  readonly log: Logger;
  /** With `isAwaited`, the response is sent when the result has resolved. */
  audit(record: AuditRecord, options: { readonly isAwaited: boolean }): unknown;
  readonly findName?:
    | ((of: { service: string; type: string; id: string }) => Promise<string | undefined>)
    | undefined;
}

export interface AuditedRequest {
  readonly service: string;
  readonly route: Pick<
    Route<Caller>,
    'method' | 'path' | 'policy' | 'streams' | 'isQuestion' | 'isFrequent'
  >;
  readonly request: FastifyRequest;
}

export class RequestAudit {
  actor: Pick<Caller, 'userId' | 'projectId'> | undefined;
  private readonly parts: AuditParts;
  private readonly of: AuditedRequest;
  private named: AuditSubject | undefined;
  private isRecorded = false;

  constructor(parts: AuditParts, of: AuditedRequest) {
    this.parts = parts;
    this.of = of;
  }

  /** Runs before the handler, which may delete or rename the resource. */
  async findNames(): Promise<void> {
    const { findName, log } = this.parts;
    const { service, route } = this.of;
    if (findName === undefined || route.isQuestion || route.isFrequent) return;
    const subject = this.subject();
    try {
      const addressed = subject.addressed.map(async (each) => ({
        ...each,
        name: (await findName({ service, type: each.type, id: each.id })) ?? each.name,
      }));
      this.named = { ...subject, addressed: await Promise.all(addressed) };
    } catch (error) {
      log.warn({ err: error }, 'an audit record has IDs instead of names');
    }
  }

  /** A change is acknowledged only after its record is stored. Logins and measures do not wait. */
  async answered(answer: ApiReply): Promise<void> {
    const { route } = this.of;
    const isAwaited = this.actor !== undefined && route.policy !== 'public' && !route.isFrequent;
    this.actor = answer.actor ?? this.actor;
    await this.record(answer.status ?? 200, answer, isAwaited);
  }

  ended(status: number): void {
    if (!this.isRecorded) void this.record(status, undefined, false);
  }

  private subject(): AuditSubject {
    const { route, request } = this.of;
    const params = Object.fromEntries(Object.entries(request.params ?? {}));
    return this.named ?? auditSubjectOf(route, params, request.body);
  }

  private record(status: number, answer: ApiReply | undefined, isAwaited: boolean): unknown {
    const { service, route, request } = this.of;
    const { clock, log } = this.parts;
    this.isRecorded = true;
    const line = {
      atUs: clock.latestUs(),
      service,
      method: request.method,
      path: pathOf(request),
      status,
      userId: this.actor?.userId,
      projectId: this.actor?.projectId,
      from: addressOf(request),
      requestId: request.id,
      globalRequestId: globalIdOf(request),
    };
    if (route.isQuestion || answer?.isQuestion === true) return log.debug(line, 'request');
    const subject = this.subject();
    const { action, description } = subject;
    // These bodies are the users' data, or hold credentials.
    const isOpaque =
      route.streams ||
      route.isFrequent ||
      route.policy === 'public' ||
      /\/signal$/.test(route.path);
    const outcome = isOpaque
      ? { body: undefined, reply: undefined }
      : { body: request.body, reply: answer?.body };
    const claimed = route.policy === 'public' ? claimedBy(request.body) : {};
    const record = { ...line, action, description, ...resourceOf(subject, outcome), ...claimed };
    return this.parts.audit(record, { isAwaited });
  }
}
