/** Parses a `multipart/form-data` body with busboy, and streams its files with backpressure. */
import { Readable } from 'node:stream';
import { Busboy } from '@fastify/busboy';
import { isFailure, messageOf } from '#common';
import type { Exchange } from '../../exchange.ts';
import { refusal } from '../refusal.ts';

export interface FormField {
  readonly is: 'field';
  readonly name: string;
  readonly value: string;
}

export interface FormFile {
  readonly is: 'file';
  readonly filename: string;
  readonly contentType: string | undefined;
  readonly body: AsyncIterable<Buffer>;
}

export type FormPart = FormField | FormFile;

const valueBytesMax = 4_096;
const fieldsMax = 100;

type Event = FormPart | { readonly is: 'end' } | { readonly is: 'error'; readonly error: unknown };

/** Read or abandon each file's body before requesting the next part. */
export async function* readForm(exchange: Exchange): AsyncIterable<FormPart> {
  const events: Event[] = [];
  let wake: (() => void) | undefined;
  const emit = (event: Event) => {
    events.push(event);
    wake?.();
    wake = undefined;
  };
  const parser = openParser(exchange, emit);
  const source = Readable.from(exchange.body, { objectMode: false });
  source.on('error', (error) => emit({ is: 'error', error }));
  source.pipe(parser);
  try {
    for (;;) {
      const event = events.shift();
      if (event === undefined) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      } else if (event.is === 'end') return;
      else if (event.is === 'error') throw formFailure(event.error);
      else yield event;
    }
  } finally {
    source.unpipe(parser);
    source.destroy();
  }
}

function formFailure(error: unknown): unknown {
  return isFailure(error) ? error : refusal('bad-request', `FormPost: ${messageOf(error)}`);
}

function openParser(exchange: Exchange, emit: (event: Event) => void): NodeJS.WritableStream {
  const parser = new Busboy({
    headers: { ...exchange.headers, 'content-type': exchange.headers['content-type'] ?? '' },
    preservePath: true,
    limits: { fieldSize: valueBytesMax, fields: fieldsMax, headerPairs: 20 },
  });
  parser.on('field', (name, value) => emit({ is: 'field', name, value }));
  parser.on('file', (_name, stream, filename, _encoding, contentType) => {
    if (filename === undefined || filename === '') {
      stream.resume();
      return;
    }
    // A truncated file is reported only by this event, which a later reader would miss.
    stream.on('error', (error) => stream.destroy(error));
    emit({ is: 'file', filename, contentType, body: stream });
  });
  parser.on('error', (error) => emit({ is: 'error', error }));
  parser.on('finish', () => emit({ is: 'end' }));
  return parser;
}
