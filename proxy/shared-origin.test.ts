import { expect, test } from 'vitest';
import type { Reply } from './exchange.ts';
import { asSharedSite, sandboxed } from './shared-origin.ts';

const replyOf = (type: string): Reply => ({
  status: 200,
  headers: { 'Content-Type': type },
  body: 'x',
});

test('everything that a browser may run as a page is sandboxed', () => {
  const isSandboxed = (type: string) =>
    'Content-Security-Policy' in sandboxed(replyOf(type)).headers;
  const pages = ['text/html', 'image/svg+xml', 'text/xsl', '', '*/*', 'text/plain;a=b, text/html'];
  const files = ['image/png', 'application/pdf', 'text/plain; charset=utf-8', 'video/mp4'];
  expect([...pages, ...files].filter(isSandboxed)).toEqual(pages);
});

test('other origins cannot read a site that is limited to some addresses', () => {
  const originOf = (Condition: object) =>
    asSharedSite(replyOf('text/css'), { 's3-policy': JSON.stringify({ Statement: { Condition } }) })
      .headers['Access-Control-Allow-Origin'];
  expect(originOf({ Bool: { 'aws:SecureTransport': true } })).toBe('*');
  expect(originOf({ IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } })).toBeUndefined();
});
