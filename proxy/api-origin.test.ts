import { expect, test } from 'vitest';
import { sandboxed } from './api-origin.ts';
import type { Reply } from './exchange.ts';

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
