/**
 * A member's session with the controller, over which its compute host is called. It follows a
 * failover, and lasts only while the host holds its lease.
 */
import type { Duplex } from 'node:stream';
import { Failure, messageOf, type Timer } from '#common';
import { alpn } from '#membership/cluster-port';
import type { MemberContext } from '#membership/members/member-interfaces';
import { type CallHandler, serveCalls } from '#wire';
import { type Greeting, readGreeting } from '../greeting.ts';

type Calls = Readonly<Record<string, CallHandler>>;

export interface SessionHost {
  isAvailable(): boolean;
  /** Returns the answer to the greeting, and the calls that the controller may make after it. */
  greeted(greeting: Greeting): Promise<{ readonly answer: object; readonly calls: Calls }>;
}

const checkMs = 500;
const greetingMs = 10_000;
const streams = { 'compute-host': alpn.host, 'compute-metadata': alpn.http } as const;

export class ControllerSession {
  /** Whether a controller has ever greeted this process. */
  hasJoined = false;
  private readonly member: MemberContext;
  private readonly host: SessionHost;
  private current: { readonly term: number; socket?: Duplex } | undefined;
  private timer: Timer | undefined;

  constructor(member: MemberContext, host: SessionHost) {
    this.member = member;
    this.host = host;
    for (const [stream, protocol] of Object.entries(streams))
      member.peers.accept(stream, (socket, { id, name }) => {
        if (!member.leadership.isLeading()) socket.destroy();
        else
          member.control.takeHost({ protocol, memberId: id, host: { name, tunnel: '' } }, socket);
      });
    this.check();
  }

  async connect(stream: keyof typeof streams): Promise<Duplex> {
    const controller = this.member.leadership.current();
    if (controller !== undefined) return await this.member.peers.connect(controller.name, stream);
    throw new Failure(
      'unreachable',
      'no-controller',
      'The cluster has no controller. Retry shortly',
    );
  }

  /** The next check opens another, if the host is available. */
  drop(): void {
    this.current?.socket?.destroy();
    this.current = undefined;
  }

  close(): void {
    this.timer?.cancel();
    this.drop();
  }

  private get term(): number {
    return this.member.leadership.current()?.term ?? 0;
  }

  private check(): void {
    this.timer = this.member.context.clock.after(checkMs, () => this.check());
    const isAvailable = this.host.isAvailable();
    if (!isAvailable || this.current?.term !== this.term) this.drop();
    if (isAvailable && this.current === undefined) void this.serve({ term: this.term });
  }

  private async serve(session: NonNullable<ControllerSession['current']>): Promise<void> {
    const { clock, log } = this.member.context;
    this.current = session;
    const ungreeted = clock.after(greetingMs, () => this.current === session && this.drop());
    const calls: Record<string, CallHandler> = {
      hello: async (args) => {
        const greeted = await this.host.greeted(readGreeting(args, this.term));
        for (const [name, handler] of Object.entries(greeted.calls))
          calls[name] = async (...call) => {
            // A newer term applies at once, before the next check ends the session.
            readGreeting(args, this.term);
            return await handler(...call);
          };
        ungreeted.cancel();
        this.hasJoined = true;
        return greeted.answer;
      },
    };
    try {
      session.socket = await this.connect('compute-host');
      if (this.current !== session) return;
      await serveCalls(session.socket, calls, { clock, log }).ended;
    } catch (error) {
      // `status` reports a missing controller.
      log.debug(`the compute host cannot reach the controller: ${messageOf(error)}`);
    } finally {
      ungreeted.cancel();
      session.socket?.destroy();
      if (this.current === session) this.current = undefined;
    }
  }
}
