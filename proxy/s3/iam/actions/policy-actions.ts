/** Inline and attached policies, the same for users, groups and roles. */
import { arnWithAccountNumber } from '../../access/account-number.ts';
import { element, wrap } from '../../xml/write.ts';
import { checkName, checkPolicy } from '../checks.ts';
import { IamFailure } from '../iam-failure.ts';
import { managedPolicy } from '../managed-policies.ts';
import { getOwnPolicy, nameOfArn } from '../policy-arns.ts';
import type { Action, Query } from '../query.ts';
import { type Group, withReferent } from '../store.ts';

type HasPolicies = Pick<Group, 'policies' | 'attached' | 'referents'>;

export interface PolicyHolder<T extends HasPolicies> {
  readonly word: 'User' | 'Group' | 'Role';
  readonly nameOf: (query: Query) => string;
  readonly get: (query: Query, name: string) => Promise<T>;
  readonly change: (query: Query, name: string, change: (present: T) => T) => Promise<void>;
}

export const inlinePoliciesMax = 20;
const attachedMax = 20;

export function withAttached(arns: readonly string[], arn: string): string[] {
  const next = [...arns.filter((each) => each !== arn), arn];
  if (next.length <= attachedMax) return next;
  throw new IamFailure(
    'LimitExceeded',
    `An IAM user, group or role can have at most ${attachedMax} attached policies. Detach one first.`,
  );
}

export function policyActions<T extends HasPolicies>(
  holder: PolicyHolder<T>,
): Readonly<Record<string, Action>> {
  const { word, nameOf } = holder;
  const getInlinePolicy = async (query: Query): Promise<string> => {
    const { policies } = await holder.get(query, nameOf(query));
    const text = policies[query.get('PolicyName')];
    if (text === undefined)
      throw new IamFailure(
        'NoSuchEntity',
        `The ${word.toLowerCase()} policy with name ${query.get('PolicyName')} cannot be found.`,
      );
    return text;
  };
  const attach = async (
    query: Query,
    next: (arns: readonly string[], arn: string) => string[],
    id?: string,
  ) => {
    const arn = query.get('PolicyArn');
    await holder.change(query, nameOf(query), (present) => {
      const changed = { ...present, attached: next(present.attached, arn) };
      return id === undefined ? changed : withReferent(changed, arn, id);
    });
    return '';
  };
  const actions: Readonly<Record<string, Action>> = {
    [`Put${word}Policy`]: async (query) => {
      const [policy, text] = [checkName(query.get('PolicyName')), query.get('PolicyDocument')];
      await checkPolicy(query, text);
      await holder.change(query, nameOf(query), (present) => {
        const policies = { ...present.policies, [policy]: text };
        if (Object.keys(policies).length > inlinePoliciesMax)
          throw new IamFailure(
            'LimitExceeded',
            `An IAM user, group or role can have at most ${inlinePoliciesMax} inline policies. Delete or merge some.`,
          );
        return { ...present, policies };
      });
      return '';
    },
    [`Get${word}Policy`]: async (query) => {
      const text = await getInlinePolicy(query);
      return (
        element(`${word}Name`, nameOf(query)) +
        element('PolicyName', query.get('PolicyName')) +
        element('PolicyDocument', encodeURIComponent(text))
      );
    },
    [`List${word}Policies`]: async (query) => {
      const { policies } = await holder.get(query, nameOf(query));
      const names = Object.keys(policies)
        .sort()
        .map((name) => element('member', name));
      return wrap('PolicyNames', names.join('')) + element('IsTruncated', false);
    },
    [`Delete${word}Policy`]: async (query) => {
      await getInlinePolicy(query);
      await holder.change(query, nameOf(query), (present) => {
        const { [query.get('PolicyName')]: _, ...policies } = present.policies;
        return { ...present, policies };
      });
      return '';
    },
    [`Attach${word}Policy`]: async (query) => {
      const policyArn = query.get('PolicyArn');
      const isOwn = managedPolicy(policyArn) === undefined;
      const id = isOwn ? (await getOwnPolicy(query, policyArn)).id : undefined;
      return attach(query, withAttached, id);
    },
    [`Detach${word}Policy`]: (query) =>
      attach(query, (arns, arn) => {
        if (!arns.includes(arn))
          throw new IamFailure('NoSuchEntity', `Policy ${arn} was not found.`);
        return arns.filter((each) => each !== arn);
      }),
    [`ListAttached${word}Policies`]: async (query) => {
      const { attached } = await holder.get(query, nameOf(query));
      const members = attached.map((arn) =>
        wrap(
          'member',
          element('PolicyName', nameOfArn(arn)) + element('PolicyArn', arnWithAccountNumber(arn)),
        ),
      );
      return wrap('AttachedPolicies', members.join('')) + element('IsTruncated', false);
    },
  };
  return actions;
}
