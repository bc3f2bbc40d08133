/** A differential test: the fast path and Node's parser must treat every request alike. */
import * as net from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, systemClock, unlimitedMemory } from '#common';
import { type ListeningServer, listenHttp } from '../http-server.ts';
import { proxySettings } from '../settings.ts';
import { exchangeRaw } from '../testing/raw-http.ts';

interface Listening {
  readonly server: ListeningServer;
  readonly seen: string[];
}

async function listen(isNodeOnly: boolean): Promise<Listening> {
  const seen: string[] = [];
  const shared = {
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    memoryBudget: unlimitedMemory,
    isNodeOnly,
  };
  const server = await listenHttp(
    {
      ...shared,
      settings: { ...defaultsOf(proxySettings), headerBytesMax: 8_192 },
      handler: async ({ method, url, headers, rawHeaders, body, secure }) => {
        const about = JSON.stringify([method, url, headers, rawHeaders, body.length, secure]);
        if (url.startsWith('/unread')) return { status: 403, headers: {}, body: 'no' };
        const text = (await body.whole(1_000_000).catch(String)).toString();
        if (body.isDone) seen.push(`${about} ${text} ${body.trailers}`);
        const status = { '/none': 204, '/same': 304 }[url] ?? 200;
        if (url !== '/pieces') return { status, headers: { 'X-Seen': text.length }, body: about };
        const pieces = (async function* () {
          yield Buffer.from('12345');
          yield Buffer.from('67890');
        })();
        return { status, headers: { 'content-length': 10 }, body: pieces };
      },
    },
    { host: '127.0.0.1', port: 0 },
  );
  return { server, seen };
}

let both: readonly Listening[];
beforeAll(async () => {
  both = await Promise.all([listen(false), listen(true)]);
});
afterAll(async () => {
  await Promise.all(both.map(({ server }) => server.close()));
});

const request = (line: string, headers: readonly string[] = ['Host: x'], body = '') =>
  `${[line, ...headers, '', ''].join('\r\n')}${body}`;
const get = (...headers: readonly string[]) => request('GET /a HTTP/1.1', ['Host: x', ...headers]);
const put = (body: string, ...headers: readonly string[]) =>
  request('PUT /a HTTP/1.1', ['Host: x', ...headers], body);
/** Closes the connection if it is still open. */
const last = request('GET /last HTTP/1.1', ['Host: x', 'Connection: close']);

/** The end of the response to an ordinary request. */
const endOfAnswer = ',0,false]';
const ordinary = get('X-Amz-Date: now', 'Connection: keep-alive');
const inner = request('GET /smuggled HTTP/1.1');

const awsChunked = (body: string, ...headers: readonly string[]) =>
  put(body, 'Transfer-Encoding: chunked', 'X-Amz-Decoded-Content-Length: 1', ...headers);

const cases: Readonly<Record<string, string>> = {
  'ordinary ones': ordinary + put('hello', 'Content-Length: 5') + get(),
  'all methods': ['HEAD', 'DELETE', 'POST', 'OPTIONS', 'COPY', 'PATCH', 'TRACE', 'get', 'FOO']
    .map((method) => request(`${method} /m HTTP/1.1`))
    .join(''),
  'answers without a body': request('GET /none HTTP/1.1') + request('GET /same HTTP/1.1'),
  'an answer in pieces': `${request('GET /pieces HTTP/1.1')}${request('HEAD /pieces HTTP/1.1')}`,
  'a body that nobody reads': put('x'.repeat(9), 'Content-Length: 9').replace('/a', '/unread'),
  'a large body that nobody reads': request(
    'PUT /unread HTTP/1.1',
    // The closing request is part of this body.
    ['Host: x', `Content-Length: ${300_000 + last.length}`],
    'x'.repeat(300_000),
  ),
  'a body that reads like a request': put(inner, `Content-Length: ${inner.length}`),
  'a body of a GET': request('GET /b HTTP/1.1', ['Host: x', 'Content-Length: 3'], 'abc'),
  'lengths twice, alike': put('hello', 'Content-Length: 5', 'Content-Length: 5'),
  'lengths twice, different': put(inner, 'Content-Length: 0', `Content-Length: ${inner.length}`),
  'lengths in one line': put('hello', 'Content-Length: 5, 5'),
  'a length with a sign': put('hello', 'Content-Length: +5'),
  'a length below zero': put('hello', 'Content-Length: -5'),
  'a length in hex': put('hello', 'Content-Length: 0x5'),
  'an empty length': put('', 'Content-Length:'),
  'a length with blanks': put('hello', 'Content-Length: \t 5 \t'),
  'a length beyond all numbers': put('hello', 'Content-Length: 99999999999999999999'),
  'a length and chunks': put(
    `0\r\n\r\n${inner}`,
    'Content-Length: 5',
    'Transfer-Encoding: chunked',
  ),
  chunks: put('5\r\nhello\r\n0\r\nX-Sum: 1\r\n\r\n', 'Transfer-Encoding: chunked'),
  'chunks by another name': put('hello', 'Transfer-Encoding: xchunked', 'Content-Length: 5'),
  'chunks behind a blank': put(`0\r\n\r\n`, 'Transfer-Encoding : chunked'),
  'chunks behind an underscore': put('hello', 'Transfer_Encoding: chunked', 'Content-Length: 5'),
  'a length behind a blank': put(inner, `Content-Length : ${inner.length}`),
  'lines without CR': 'GET /a HTTP/1.1\nHost: x\n\n',
  'one line without CR': 'GET /a HTTP/1.1\r\nHost: x\nX-A: b\r\n\r\n',
  'CR alone in a value': get('X-A: b\rContent-Length: 5'),
  'zero in a value': get('X-A: b\0c'),
  'a control character in a value': get('X-A: b\x01c'),
  'a folded line': get('X-A: b', ' c'),
  'a line without a colon': get('X-A'),
  'a line without a name': get(': b'),
  'a name with a blank': get('X A: b'),
  'a value beyond ASCII': get('X-A: \u00e9'),
  'an empty value': get('X-A:', 'X-B: '),
  'the same name twice': get('X-A: 1', 'x-a: 2'),
  'names of every object': get('constructor: 1', '__proto__: 2', 'toString: 3'),
  'no host': request('GET /a HTTP/1.1', ['X-A: b']),
  'two hosts': get('Host: y'),
  'HTTP/1.0': request('GET /a HTTP/1.0'),
  'HTTP/1.2': request('GET /a HTTP/1.2'),
  'HTTP/2': 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n',
  'two blanks': request('GET  /a HTTP/1.1'),
  'a tab for a blank': request('GET\t/a HTTP/1.1'),
  'a blank in the target': request('GET /a b HTTP/1.1'),
  'a blank behind the line': request('GET /a HTTP/1.1 '),
  'an absolute target': request('GET http://x/a HTTP/1.1'),
  'a target without a slash': request('GET a HTTP/1.1'),
  'a target of no path': request('OPTIONS * HTTP/1.1'),
  'a fragment': request('GET /a#b HTTP/1.1'),
  'a target beyond ASCII': request('GET /caf\u00e9 HTTP/1.1'),
  'a target of all signs': request(`GET /!"$%&'()*+,-.:;<=>?@[\\]^_\`{|}~ HTTP/1.1`),
  'empty lines before': `\r\n\r\n${ordinary}`,
  'garbage behind': `${ordinary}\x16\x03\x01garbage\r\n\r\n`,
  garbage: '\x16\x03\x01garbage\r\n\r\n',
  'the end of the connection': get('Connection: close'),
  'an unknown expectation': get('Expect: wonders'),
  'a continuation': put('hello', 'Content-Length: 5', 'Expect: 100-continue'),
  'a continuation without a body': put('', 'Content-Length: 0', 'Expect: 100-Continue'),
  'aws-chunked': awsChunked('2\r\nhe\r\n03;a=b;c="d e"\r\nllo\r\n0\r\nX-Sum:  1 \r\n\r\n') + get(),
  'aws-chunked with a continuation': awsChunked('1\r\na\r\n0\r\n\r\n', 'Expect: 100-continue'),
  'aws-chunked with a length': awsChunked(`0\r\n\r\n${inner}`, 'Content-Length: 5'),
  'aws-chunked that reads like a request': awsChunked(
    `${inner.length.toString(16)}\r\n${inner}\r\n0\r\n\r\n`,
  ),
  ...Object.fromEntries(
    [
      ...[
        '1\na\r\n0\r\n\r\n',
        '1\r\na\n0\r\n\r\n',
        '1\r\nab\r\n0\r\n\r\n',
        '1;a\nb\r\nc\r\n0\r\n\r\n',
      ],
      ...[
        '1 \r\na\r\n0\r\n\r\n',
        '0x1\r\na\r\n0\r\n\r\n',
        '-1\r\n\r\n',
        '\r\n',
        `${'f'.repeat(17)}\r\n`,
      ],
      ...['0\r\n\n', '0\r\nX A: b\r\n\r\n', '0\r\nX-A: b\n\r\n', '0\r\nContent-Length: 5\r\n\r\n'],
    ].map((body) => [`malformed chunks ${JSON.stringify(body)}`, awsChunked(body + inner)]),
  ),
  'a large head': get(`X-A: ${'a'.repeat(9_000)}`),
  'many lines': get(...Array.from({ length: 300 }, (_, at) => `X-${at}: b`)),
};

/** The sorted lines, without the date. */
function said(answer: string): readonly string[] {
  return answer
    .split('\r\n')
    .filter((line) => !/^date:/i.test(line))
    .map((line) => line.replace(/^[\w-]+:/, (name) => name.toLowerCase()))
    .sort();
}

/** Sends each text after the previous response, and returns all bytes received. */
function ask({ server }: Listening, texts: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const left = [...texts];
    let out = '';
    const socket = net.connect(server.port, '127.0.0.1');
    const next = () => socket.write(Buffer.from(left.shift() ?? '', 'latin1'));
    socket.on('connect', next);
    socket.on('data', (data) => {
      out += data.toString('latin1');
      if (left.length > 0 && out.endsWith(endOfAnswer)) next();
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(out));
  });
}

function askInPieces({ server }: Listening, pieces: readonly string[]): Promise<string> {
  return exchangeRaw(server.port, pieces, { pauseMs: 5 });
}

describe("the fast path and Node's parser agree", () => {
  test.each(Object.entries(cases))('%s', async (_, text) => {
    for (const before of ['', ordinary]) {
      for (const { seen } of both) seen.length = 0;
      const texts = [before, text + last].filter((one) => one !== '');
      const [ours = '', nodes = ''] = await Promise.all(both.map((one) => ask(one, texts)));
      expect(said(ours)).toEqual(said(nodes));
      // Node's server starts the next request while it answers the previous one.
      expect(both[0]?.seen.sort()).toEqual(both[1]?.seen.sort());
    }
  });

  test('on requests that are split at any byte', async () => {
    const text = ordinary + put('hello', 'Content-Length: 5') + last;
    const [one] = both;
    const answers = await Promise.all(
      Array.from({ length: 20 }, (_, at) => Math.ceil((at * text.length) / 20)).map(
        (cut) => one && askInPieces(one, [text.slice(0, cut), text.slice(cut)]),
      ),
    );
    expect(new Set(answers.map((answer = '') => said(answer).join('\n'))).size).toBe(1);
    expect(answers[0]?.split('HTTP/1.1 200').length).toBe(4);
  });
});
