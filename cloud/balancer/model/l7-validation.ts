/** Checks L7 policies and their rules. */
import { messageOf } from '#common';
import { ensureValid } from '../failures.ts';
import { l7ActionFields } from './editor.ts';
import { isHttpListener, type Policy, type Rule, type Tree } from './tree.ts';

/** A line of HAProxy's configuration has at most 64 words. */
const rulesMax = 50;

/** Clears the attributes of other actions. */
export function checkPolicy(tree: Tree, policy: Policy): void {
  ensureValid(
    isHttpListener(tree.get('listener', policy.listener_id)),
    'L7 policies need an HTTP or TERMINATED_HTTPS listener.',
  );
  ensureValid(
    tree.rulesOf(policy).length <= rulesMax,
    `An L7 policy can have at most ${rulesMax} rules.`,
  );
  for (const [action, name] of Object.entries(l7ActionFields)) {
    if (action === policy.action) ensureValid(policy[name], `The action ${action} needs ${name}.`);
    else policy[name] = null;
  }
  const redirects = (policy.redirect_url ?? policy.redirect_prefix) !== null;
  policy.redirect_http_code = redirects ? (policy.redirect_http_code ?? 302) : null;
}

export function checkRule(tree: Tree, rule: Rule): void {
  // Its policy may have been deleted since the request found it.
  tree.get('l7policy', rule.l7policy_id);
  const { type, compare_type: comparison, value } = rule;
  if (['HEADER', 'COOKIE', 'SSL_DN_FIELD'].includes(type))
    ensureValid(rule.key, `A ${type} rule needs a key.`);
  else rule.key = null;
  const isEquality = comparison === 'EQUAL_TO';
  if (type === 'FILE_TYPE')
    ensureValid(
      isEquality || comparison === 'REGEX',
      `A ${type} rule compares by EQUAL_TO or REGEX.`,
    );
  if (type === 'SSL_CONN_HAS_CERT')
    ensureValid(isEquality && /^true$/i.test(value), `A ${type} rule must be EQUAL_TO True.`);
  if (type === 'SSL_VERIFY_RESULT')
    ensureValid(isEquality && /^\d{1,9}$/.test(value), `A ${type} rule must be EQUAL_TO a number.`);
  if (comparison !== 'REGEX') return;
  try {
    // Only a first check. HAProxy uses PCRE, which spells flags and named groups differently.
    new RegExp(value.replace(/^\(\?[imsx]+\)/, '').replaceAll('(?P<', '(?<'));
  } catch (error) {
    ensureValid(false, messageOf(error));
  }
}
