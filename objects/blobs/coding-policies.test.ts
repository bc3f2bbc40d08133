import { describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { parseCodingPolicies } from '../settings.ts';
import { CodingPolicies, codeForLength } from './coding-policies.ts';

describe('erasure-coded storage policies', () => {
  it('are parsed from the setting', () => {
    expect(parseCodingPolicies('')).toEqual([]);
    expect(parseCodingPolicies('cold=4+2, tiny=2+1=shared')).toEqual([
      { name: 'cold', code: { k: 4, m: 2 }, mayShareDevices: false },
      { name: 'tiny', code: { k: 2, m: 1 }, mayShareDevices: true },
    ]);
  });

  it('are refused with too few devices, unless fragments may share devices', () => {
    const policies = new CodingPolicies(parseCodingPolicies('cold=4+2 tiny=4+2=shared'), () => 4);
    expect(() => policies.check('cold')).toThrow(withCode('policy-unavailable'));
    policies.check('tiny');
    policies.check('default');
    new CodingPolicies(parseCodingPolicies('cold=4+2'), () => 6).check('cold');
    expect(policies.codeOf('default')).toBeUndefined();
  });

  it('store replicas while the ring is smaller than the code', () => {
    let devices = 4;
    const policies = new CodingPolicies(
      parseCodingPolicies('cold=3+1 lax=3+1=shared'),
      () => devices,
    );
    expect(policies.codeFor('cold', undefined)).toEqual({ k: 3, m: 1 });
    devices = 3;
    expect(policies.codeFor('cold', undefined)).toBeUndefined();
    expect(policies.codeFor('lax', undefined)).toEqual({ k: 3, m: 1 });
  });

  it('store small bodies as replicas', () => {
    const code = { k: 4, m: 2 };
    expect(codeForLength(code, 65_535)).toBeUndefined();
    expect(codeForLength(code, 65_536)).toBe(code);
    expect(codeForLength(undefined, 1e9)).toBeUndefined();
  });
});
