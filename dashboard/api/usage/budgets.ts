/** Monthly budgets. */
import { Collection } from '../../live/collection.ts';
import { call, unless } from '../http.ts';
import { unlessStorageOnly } from '../session.ts';

const path = '/api/rating/v1/budgets';

export interface Budget {
  readonly id: string;
  readonly name: string;
  readonly amount: string;
  readonly all_projects: boolean;
  readonly currency: string;
  readonly spent: string;
  /** The forecast for the end of the month. */
  readonly foreseen: string;
}

export const budgets = new Collection<Budget>(
  unlessStorageOnly(async () => {
    // The service is optional.
    const response = await unless(
      404,
      call<{ budgets: readonly Budget[] }>(path, { mayBeRefused: true }),
    );
    return response?.budgets ?? [];
  }),
);

export async function setBudget(
  name: string,
  amount: string,
  all_projects: boolean,
): Promise<void> {
  await call(path, { method: 'POST', body: { name, amount, all_projects } });
  budgets.touch();
}

export async function deleteBudget(id: string, isClosing = false): Promise<void> {
  await call(`${path}/${id}`, { method: 'DELETE', keepalive: isClosing });
  budgets.touch();
}

export const shareOf = ({ spent, amount }: Pick<Budget, 'spent' | 'amount'>): number =>
  Number(spent) / Number(amount);
