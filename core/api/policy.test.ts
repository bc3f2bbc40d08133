import { describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { Policy } from './policy.ts';

const policy = new Policy({
  admin_required: 'role:admin or is_admin:1',
  open: '',
  closed: '!',
  own: 'user_id:%(target.user.id)s',
  domain_reader: 'role:reader and domain_id:%(target.user.domain_id)s',
  mixed: 'rule:admin_required or (role:reader and not role:guest)',
  grant:
    'rule:admin_required or ((role:manager and domain_id:%(target.domain.id)s) and (domain_id:%(target.role.domain_id)s or None:%(target.role.domain_id)s))',
  literal: "'visible':%(target.state)s",
  loop_a: 'rule:loop_b',
  loop_b: 'rule:loop_a',
});
const as = (rule: string, credentials: object, target = {}) =>
  policy.allows(rule, { roles: [], ...credentials }, target);

describe('policy rules', () => {
  it('matches roles case-insensitively', () => {
    expect(as('admin_required', { roles: ['Admin'] })).toBe(true);
    expect(as('admin_required', { roles: ['administrator'] })).toBe(false);
    expect(as('open', {})).toBe(true);
    expect(as('closed', { roles: ['admin'] })).toBe(false);
  });

  it('compares credentials with the target', () => {
    expect(as('own', { user_id: 'u1' }, { target: { user: { id: 'u1' } } })).toBe(true);
    expect(as('own', { user_id: 'u1' }, { target: { user: { id: 'u2' } } })).toBe(false);
    expect(as('literal', {}, { target: { state: 'visible' } })).toBe(true);
  });

  it('never treats a missing credential as equal to a missing target', () => {
    expect(as('own', {}, {})).toBe(false);
    expect(as('own', { user_id: null }, { target: { user: { id: null } } })).toBe(false);
    expect(
      as('domain_reader', { roles: ['reader'] }, { target: { user: { domain_id: undefined } } }),
    ).toBe(false);
    expect(as('own', { user_id: 'x' }, { target: Object.create({ user: { id: 'x' } }) })).toBe(
      false,
    );
  });

  it('gives `and` precedence over `or`, and supports parentheses and `not`', () => {
    expect(as('mixed', { roles: ['reader'] })).toBe(true);
    expect(as('mixed', { roles: ['reader', 'guest'] })).toBe(false);
    expect(as('mixed', { roles: ['admin', 'guest'] })).toBe(true);
    const inDomain = { roles: ['manager'], domain_id: 'd' };
    const target = (roleDomain: string | null) => ({
      target: { domain: { id: 'd' }, role: { domain_id: roleDomain } },
    });
    expect(as('grant', inDomain, target(null))).toBe(true);
    expect(as('grant', inDomain, target('d'))).toBe(true);
    expect(as('grant', inDomain, target('other'))).toBe(false);
  });

  it('denies on a cycle, and rejects malformed rules', () => {
    expect(as('loop_a', { roles: ['admin'] })).toBe(false);
    expect(() => new Policy({ bad: 'role:admin or' })).toThrow(
      withCode('bad-policy', 'ends too early'),
    );
    expect(() => new Policy({ bad: '(role:admin' })).toThrow(withCode('bad-policy', 'not closed'));
    expect(() => new Policy({ bad: 'rule:nowhere' })).toThrow(
      withCode('bad-policy', 'no rule nowhere'),
    );
    expect(() => new Policy({ bad: 'admin' })).toThrow(withCode('bad-policy', 'not a check'));
    expect(() => new Policy({ bad: 'role:a role:b' })).toThrow(
      withCode('bad-policy', 'did not expect'),
    );
    expect(() => as('unheard of', {})).toThrow(withCode('unknown-rule'));
  });
});
