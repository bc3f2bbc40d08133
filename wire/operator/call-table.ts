/** Declares a module's operator calls: argument schemas and result types. */
import { type Static, type TObject, type TProperties, Type } from 'typebox';
import type { Progress } from './protocol.ts';

interface Call<Properties extends TProperties, Result> {
  readonly schema: TObject<Properties>;
  /** Never set: it only carries the type. */
  readonly result?: () => Result;
}

export type CallTable = Record<string, { schema: TObject; result?: () => unknown }>;

export type ArgumentsOf<Table extends CallTable, Name extends keyof Table> = Static<
  Table[Name]['schema']
>;
export type ResultOf<Table extends CallTable, Name extends keyof Table> = ReturnType<
  NonNullable<Table[Name]['result']>
>;

export type HandlersOf<Table extends CallTable, Prefix extends string = ''> = {
  readonly [Name in Extract<keyof Table, `${Prefix}${string}`>]: (
    args: ArgumentsOf<Table, Name>,
    report: (progress: Progress) => void,
  ) => Promise<ResultOf<Table, Name>>;
};

export function takes<Properties extends TProperties>(
  properties: Properties,
): { returns<Result>(): Call<Properties, Result> } {
  return { returns: () => ({ schema: Type.Object(properties) }) };
}

export const { Optional: optional } = Type;
export const text = (maxLength: number): Type.TString => Type.String({ minLength: 1, maxLength });
export const integer = (minimum: number, maximum: number): Type.TInteger =>
  Type.Integer({ minimum, maximum });
export const name = text(255);
export const path = text(4_096);
export const flag = optional(Type.Boolean());
export const ids = Type.Array(name, { minItems: 1, maxItems: 10_000 });
