/** The client of Patroni's REST API and etcd's JSON gateway, over mutual TLS. */
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure, isFailure, messageOf } from '#common';
import type { Member } from '#membership/members/member';
import { type EtcdMember, urlOf } from './plan.ts';

const { Optional: optional } = Type;
const optionalString = optional(Type.String());

const PatroniNodeState = Type.Object({
  state: Type.String(),
  role: optionalString,
  xlog: optional(
    Type.Object({
      location: optional(Type.Unknown()),
      replayed_location: optional(Type.Unknown()),
      replayed_timestamp: optional(Type.Unknown()),
    }),
  ),
  replication: optional(
    Type.Array(
      Type.Object({
        application_name: optionalString,
        state: optionalString,
        sync_state: optionalString,
      }),
    ),
  ),
});
export type PatroniNodeState = Static<typeof PatroniNodeState> & { readonly isLeader: boolean };

const PatroniClusterState = Type.Object({
  members: Type.Array(
    Type.Object({
      name: Type.String(),
      role: optionalString,
      state: optionalString,
      lag: optional(Type.Unknown()),
      tags: optional(Type.Object({ nofailover: optional(Type.Boolean()) })),
    }),
  ),
});
export type PatroniClusterState = Static<typeof PatroniClusterState>;

const SyncReplicationConfig = Type.Object({
  synchronous_mode_strict: Type.Boolean(),
  synchronous_node_count: Type.Integer(),
});
export type SyncReplicationConfig = Static<typeof SyncReplicationConfig>;

const MemberList = Type.Object({
  members: Type.Array(
    Type.Object({
      ID: Type.String(),
      name: optionalString,
      peerURLs: Type.Array(Type.String()),
      isLearner: optional(Type.Boolean()),
    }),
  ),
});

const KeyRange = Type.Object({
  kvs: optional(
    Type.Array(
      Type.Object({ key: Type.String(), value: optionalString, mod_revision: Type.String() }),
    ),
  ),
});

export interface EtcdKey {
  readonly key: string;
  readonly value: string;
  readonly revision: string;
}

export interface ListedEtcdMember extends EtcdMember {
  readonly id: string;
  readonly hasStarted: boolean;
}

interface Call {
  readonly method?: string;
  readonly body?: object;
  readonly timeoutMs?: number;
  readonly alsoAccept?: number;
}

export class EngineClient {
  private readonly agent: Agent;
  private readonly clock: Clock;

  constructor(tls: SecureContextOptions, clock: Clock) {
    this.clock = clock;
    this.agent = new Agent({ secureContext: createSecureContext(tls), maxCachedSessions: 0 });
  }

  async node(member: Member): Promise<PatroniNodeState> {
    const response = await this.send(`${urlOf(member, 'patroni')}/primary`, { alsoAccept: 503 });
    return { ...parse(PatroniNodeState, response), isLeader: response.status === 200 };
  }

  async cluster(member: Member): Promise<PatroniClusterState> {
    return parse(PatroniClusterState, await this.send(`${urlOf(member, 'patroni')}/cluster`));
  }

  async syncConfig(member: Member, change?: SyncReplicationConfig): Promise<SyncReplicationConfig> {
    return parse(
      SyncReplicationConfig,
      await this.send(
        `${urlOf(member, 'patroni')}/config`,
        change && { method: 'PATCH', body: change },
      ),
    );
  }

  async switchover(primary: Member, candidate: string | undefined): Promise<void> {
    await this.send(`${urlOf(primary, 'patroni')}/switchover`, {
      body: { leader: primary.name, candidate },
      timeoutMs: 30_000,
    });
  }

  /** Makes Patroni read its configuration file again. */
  async reload(member: Member): Promise<true> {
    await this.send(`${urlOf(member, 'patroni')}/reload`, { body: {}, alsoAccept: 202 });
    return true;
  }

  async reinitialize(standby: Member): Promise<void> {
    await this.send(`${urlOf(standby, 'patroni')}/reinitialize`, { body: { force: true } });
  }

  async etcdMembers(at: Member): Promise<ListedEtcdMember[]> {
    const { members } = parse(MemberList, await this.etcd(at, 'cluster/member/list'));
    return members.map(({ ID, name, peerURLs, isLearner }) => ({
      id: ID,
      name: name || `m${ID}`,
      url: peerURLs[0] ?? '',
      isLearner: isLearner === true,
      hasStarted: Boolean(name),
    }));
  }

  async etcdLeader(at: Member): Promise<string | undefined> {
    return parse(Type.Object({ leader: optionalString }), await this.etcd(at, 'maintenance/status'))
      .leader;
  }

  /** A linearizable read, which succeeds only on an etcd that is up to date. */
  async checkEtcdQuorum(at: Member): Promise<void> {
    await this.etcd(at, 'kv/range', { key: 'AA==' });
  }

  async addEtcdLearner(at: Member, url: string): Promise<void> {
    await this.etcd(at, 'cluster/member/add', { peerURLs: [url], isLearner: true });
  }

  async changeEtcdMember(
    at: Member,
    action: 'promote' | 'remove',
    id: string | undefined,
  ): Promise<void> {
    await this.etcd(at, `cluster/member/${action}`, { ID: id });
  }

  async moveEtcdMember(at: Member, id: string, url: string): Promise<void> {
    await this.etcd(at, 'cluster/member/update', { ID: id, peerURLs: [url] });
  }

  /** A linearizable read of the keys below `prefix`, which are ASCII like their values. */
  async etcdKeys(at: Member, prefix: string): Promise<EtcdKey[]> {
    const range = { key: btoa(prefix), range_end: btoa(`${prefix}\x7f`) };
    const { kvs = [] } = parse(KeyRange, await this.etcd(at, 'kv/range', range));
    return kvs.map(({ key, value = '', mod_revision: revision }) => ({
      key: atob(key),
      value: atob(value),
      revision,
    }));
  }

  /** False if the key no longer has that revision. */
  async replaceEtcdKey(at: Member, { key, value, revision }: EtcdKey): Promise<boolean> {
    const response = await this.etcd(at, 'kv/txn', {
      compare: [{ key: btoa(key), target: 'MOD', mod_revision: revision }],
      success: [{ request_put: { key: btoa(key), value: btoa(value) } }],
    });
    return parse(Type.Object({ succeeded: optional(Type.Boolean()) }), response).succeeded === true;
  }

  async transferEtcdLeadership(leader: Member, toId: string | undefined): Promise<void> {
    await this.etcd(leader, 'maintenance/transfer-leadership', { targetID: toId });
  }

  private etcd(at: Member, path: string, body: object = {}): Promise<EngineResponse> {
    return this.send(`${urlOf(at, 'etcd')}/v3/${path}`, { body });
  }

  private async send(
    url: string,
    { body, method = body ? 'POST' : 'GET', timeoutMs = 4_000, alsoAccept }: Call = {},
  ): Promise<EngineResponse> {
    const aborting = new AbortController();
    const deadline = this.clock.after(timeoutMs, () => aborting.abort());
    try {
      const incoming = await new Promise<IncomingMessage>((resolve, reject) => {
        request(url, { method, agent: this.agent, signal: aborting.signal }, resolve)
          .on('error', reject)
          .end(body && JSON.stringify(body));
      });
      const response = { url, status: incoming.statusCode ?? 0, text: await text(incoming) };
      if (response.status === 200 || response.status === alsoAccept) return response;
      throw refusalOf(response);
    } catch (error) {
      if (isFailure(error)) throw error;
      throw new Failure('unreachable', 'engine-unavailable', `${url}: ${messageOf(error)}`, {
        cause: error,
      });
    } finally {
      deadline.cancel();
    }
  }
}

interface EngineResponse {
  readonly url: string;
  readonly status: number;
  readonly text: string;
}

/** Sets `facts.etcdError` to etcd's own message, which `pileus failover status` shows. */
function refusalOf({ url, status, text }: EngineResponse): Failure {
  const facts = { etcdError: /etcdserver: ([^"]*)/.exec(text)?.[1] };
  const message = `${url}: ${status} ${text.slice(0, 200)}`;
  return new Failure('unreachable', 'engine-unavailable', message, { facts, worded: true });
}

function parse<Schema extends TSchema>(
  schema: Schema,
  { url, text }: EngineResponse,
): Static<Schema> {
  const document: unknown = JSON.parse(text, (_key, value) => value ?? undefined);
  if (Value.Check(schema, document)) return document;
  throw new Failure(
    'unreachable',
    'engine-unavailable',
    `${url}: unexpected response ${text.slice(0, 200)}`,
  );
}
