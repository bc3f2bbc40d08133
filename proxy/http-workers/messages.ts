/**
 * What the main thread and a worker say to each other about requests, which have a number each. Bodies go both ways by the same words: pieces as far as the
 * other end has `room` for them, then `end` or `broken`.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { FailureKind } from '#common';
import type { ReplyHeaders } from '../exchange.ts';

export interface Piece {
  readonly say: 'piece';
  readonly id: number;
  /** Its memory goes along. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Who wants the memory back when the bytes are done with. */
  readonly lender?: number;
}

/** The sender may send so many bytes more. */
export interface Room {
  readonly say: 'room';
  readonly id: number;
  readonly bytes: number;
}

export interface End {
  readonly say: 'end';
  readonly id: number;
  /** Hex, of a body that was to be summed. */
  readonly md5?: string;
  readonly trailers: readonly string[];
}

export interface Broken {
  readonly say: 'broken';
  readonly id: number;
  readonly kind: FailureKind;
  readonly code: string;
  readonly message: string;
}

/** Memory that came with a piece, for its lender. */
export interface Back {
  readonly say: 'back';
  readonly lender: number;
  readonly memory: ArrayBuffer;
}

export type OfBody = Piece | Room | End | Broken | Back;

export interface Ask {
  readonly say: 'ask';
  readonly id: number;
  readonly listener: string;
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
  readonly transactionId: string;
  readonly remoteAddress: string | undefined;
  readonly secure: boolean;
  /** Of the body; undefined when only its end will tell. */
  readonly length: number | undefined;
  /** The client sends no body before it is asked for it. */
  readonly isAwaited: boolean;
  /** The MD5 of the body comes with its end. */
  readonly isSummed: boolean;
}

/** How the dialect says no to what is no request. */
export interface Refuse {
  readonly say: 'refuse';
  readonly id: number;
  readonly listener: string;
  readonly status: number;
  readonly reason: string;
}

/** The worker has sent the answer, or given up: nobody speaks of this request any more. */
export interface Over {
  readonly say: 'over';
  readonly id: number;
}

export interface Note {
  readonly say: 'note';
  readonly facts: Readonly<Record<string, unknown>>;
  readonly text: string;
}

export type WorkerSays = Ask | Refuse | OfBody | Over | Note;

export interface Answer {
  readonly say: 'answer';
  readonly id: number;
  readonly status: number;
  readonly headers: ReplyHeaders;
  /** Absent when it follows in pieces. */
  readonly body?: string | Uint8Array<ArrayBuffer>;
}

/** There is no answer: the connection is cut. */
export interface Failed {
  readonly say: 'failed';
  readonly id: number;
  readonly reason: string;
}

export type MainSays = Answer | Failed | OfBody;
