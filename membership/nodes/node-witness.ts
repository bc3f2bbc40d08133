/**
 * The controller as the witness of a storage node's devices. Only the controller can make calls, so
 * each `witness` call brings the testimony on the last statement, and waits for the next statement.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { runsMax } from '#common/time/lineage';
import type { CallHandler, RpcClient } from '#wire';
import { folderSubject, type Statement, type Testimony } from '../witness/position-ledger.ts';
import type { RollbackGuard, Witnesses } from '../witness/rollback-guard.ts';

const Count = Type.Integer({ minimum: 0, maximum: 2 ** 52 });
const Runs = Type.Array(Type.Object({ run: Type.String({ maxLength: 32 }), count: Count }), {
  maxItems: runsMax,
});
const Subject = Type.String({ pattern: '^d\\d{1,5}/[0-9a-f]{0,64}$' });
const subjects = { additionalProperties: false, maxProperties: 1024 };
const NodeStatement = Type.Object({
  lineages: Type.Record(Subject, Type.Object({ runs: Runs, since: Count }), subjects),
  isVouched: Type.Boolean(),
});
const NodeTestimony = Type.Object({ lost: Type.Optional(Type.Record(Subject, Runs, subjects)) });

/** How long a node looks for the controller before it serves without a witness. */
const patienceMsMax = 10_000;
const witness = 'the controller';

/** On the controller. Fails when the connection ends. */
export async function witnessNode(
  name: string,
  client: Pick<RpcClient, 'call'>,
  guard: Pick<RollbackGuard, 'examine'>,
): Promise<never> {
  for (let testimony = {}; ;) {
    const statement = await client.call('witness', testimony);
    if (!Value.Check(NodeStatement, statement)) {
      const message = `Node ${name} sent invalid positions. Check that all nodes run compatible releases`;
      throw new Failure('invalid', 'bad-message', message);
    }
    const { lineages, isVouched } = statement;
    testimony = { lost: guard.examine(`node/${name}`, { lineages, isVouched }).lost };
  }
}

/** On the storage node. */
export class NodeWitness {
  private readonly guard: RollbackGuard;
  private readonly witnesses: Witnesses;
  private patienceMs = patienceMsMax;
  private failures = 0;
  /** The controller's open call, and the statement that awaits the controller's next call. */
  private next = Promise.withResolvers<Statement>();
  private answer: PromiseWithResolvers<Testimony> | undefined;

  /** A data folder that was copied back waits `copyWaitMs`, even if no controller answers. */
  constructor(guard: RollbackGuard, copyWaitMs: number) {
    this.guard = guard;
    this.witnesses = {
      names: () => [witness],
      patienceMs: () => (guard.facts.isCopy ? copyWaitMs : this.patienceMs),
      isHearsay: () => false,
    };
    guard.follow(this.witnesses);
  }

  /** An attempt to reach one of `controllers` addresses has failed. */
  unreachable(controllers: number): void {
    if (++this.failures < controllers) return;
    this.patienceMs = 0;
    this.guard.follow(this.witnesses);
  }

  readonly call: CallHandler = async (args) => {
    const { lost } = Value.Parse(NodeTestimony, args);
    this.next = Promise.withResolvers();
    if (lost === undefined) this.guard.connect(witness, (statement) => this.state(statement));
    else this.answer?.resolve({ lost });
    return await this.next.promise;
  };

  disconnected(): void {
    this.guard.disconnect(witness);
    this.answer?.resolve({ lost: {} });
  }

  /** A node's data folder has no vote, and its map is replaced at each connection. */
  private state({ lineages: { [folderSubject]: _, ...lineages }, isVouched }: Statement) {
    this.answer = Promise.withResolvers();
    this.next.resolve({ lineages, isVouched });
    return this.answer.promise;
  }
}
