/** Form fields. A field with a `name` shows the form's error when that error is about it. */

import { useSignal } from '@preact/signals';
import { type ComponentChildren, createContext } from 'preact';
import { useContext, useEffect, useId, useLayoutEffect } from 'preact/hooks';
import { w } from '../i18n/index.ts';
import { language, languages, setLanguage } from '../i18n/language.ts';
import { plain } from '../i18n/plain.ts';
import type { Named } from '../live/collection.ts';
import { queryParam, replace, withQuery } from '../routes.ts';
import { Icon } from './icon.tsx';
import { displayName } from './name.tsx';

export class FieldError extends Error {
  readonly field: string;

  constructor(field: string, message: string) {
    super(message);
    this.field = field;
  }
}

export const FormError = createContext<FieldError | undefined>(undefined);

export type ListChange = (stored: readonly string[]) => readonly string[];

interface Bound<T> {
  readonly name?: string;
  readonly value: T;
  readonly set: (value: T) => void;
}

/**
 * A form's values, and a function that binds a value to a field. Unedited values follow `defaults`.
 * A form that edits something sends only `changed`, since other users may have changed the rest.
 */
export function useFields<T extends object>(
  defaults: T,
): readonly [
  values: T,
  bind: <K extends keyof T & string>(name: K) => Bound<T[K]>,
  reset: () => void,
  changed: Partial<T>,
] {
  const edits = useSignal<Partial<T>>({});
  const values: T = { ...defaults, ...edits.value };
  return [
    values,
    (name) => ({
      name,
      value: values[name],
      set: (value) => (edits.value = { ...edits.value, [name]: value }),
    }),
    () => (edits.value = {}),
    Object.fromEntries(
      Object.entries(edits.value).filter(([name, value]) => value !== defaults[name as keyof T]),
    ) as Partial<T>,
  ];
}

/** A field for each of `ids`. The second result applies the user's changes to a stored list. */
export function useSwitches(
  ids: readonly string[],
  on: readonly string[],
): readonly [bind: (id: string) => Bound<boolean>, apply: ListChange] {
  const [, bind, , changed] = useFields<Record<string, boolean>>(
    Object.fromEntries(ids.map((id) => [id, on.includes(id)])),
  );
  const apply: ListChange = (stored) =>
    [...new Set([...stored, ...Object.keys(changed)])].filter((id) => changed[id] !== false);
  return [bind, apply];
}

export interface Labelled extends Bound<string> {
  readonly label: string;
  /** What to enter, or what the value decides. */
  readonly hint: string;
  readonly required?: boolean;
  /**
   * What is wrong with the value. A problem blocks the form, and is shown at the attempt to submit.
   */
  readonly problem?: string | undefined;
}

function useField({ name, label, hint, value, required, problem }: Labelled) {
  const id = useId();
  const formError = useContext(FormError);
  const refusal = formError?.field === name ? formError : undefined;
  const isTried = useSignal(false);
  const error = (isTried.value && problem) || refusal?.message;
  const control = () => document.getElementById(id) as HTMLInputElement | null;
  useEffect(() => {
    if (refusal !== undefined) control()?.focus();
  }, [refusal]);
  useLayoutEffect(() => control()?.setCustomValidity(problem ?? ''), [problem]);
  const attributes = {
    id,
    value,
    required,
    onInvalid: (event: Event) => {
      control()?.closest('details')?.setAttribute('open', '');
      if (problem === undefined) return;
      event.preventDefault();
      isTried.value = true;
      control()?.focus();
    },
    'aria-invalid': error !== undefined,
    'aria-describedby': error || hint ? `${id}-note` : undefined,
  };
  const wrap = (input: ComponentChildren) => (
    <div class="field">
      <label for={id}>{label}</label>
      {input}
      {error ? (
        <p id={`${id}-note`} class="field-error" role="alert">
          {error}
        </p>
      ) : (
        hint && <small id={`${id}-note`}>{hint}</small>
      )}
    </div>
  );
  return [attributes, wrap] as const;
}

interface FieldProps extends Labelled {
  readonly type?: 'text' | 'password' | 'number' | 'date' | 'datetime-local';
  readonly autocomplete?: string;
  readonly placeholder?: string;
  readonly focus?: boolean;
  readonly min?: number | string;
  readonly max?: number;
  readonly step?: 'any' | number;
  readonly rows?: number;
  readonly isCode?: boolean;
  readonly leave?: () => void;
}

export function Field(props: FieldProps) {
  const {
    set,
    focus = false,
    rows,
    isCode,
    type = 'text',
    autocomplete = 'off',
    placeholder,
    min,
    max,
    step,
  } = props;
  const [attributes, wrap] = useField(props);
  useLayoutEffect(() => {
    if (focus) document.getElementById(attributes.id)?.focus();
  }, [focus]);
  const common = {
    ...attributes,
    placeholder,
    autofocus: focus,
    spellcheck: false,
    onBlur: props.leave,
    onInput: (event: { readonly currentTarget: { value: string } }) =>
      set(event.currentTarget.value),
  };
  // Preact types each kind of input separately and accepts no union of them.
  return wrap(
    rows === undefined ? (
      <input
        {...common}
        type={type as 'text'}
        dir={isCode ? 'ltr' : undefined}
        autocomplete={autocomplete}
        min={min}
        max={max}
        step={step}
      />
    ) : (
      <textarea {...common} rows={rows} wrap={isCode ? 'off' : 'soft'} />
    ),
  );
}

interface SelectProps extends Labelled {
  readonly options: readonly (Named & { readonly detail?: string | undefined })[];
}

export const optionsOf = (labels: Readonly<Record<string, string>>): readonly Named[] =>
  Object.entries(labels).map(([id, name]) => ({ id, name }));

export const plainOptions = (values: readonly string[]): readonly Named[] =>
  values.map((id) => ({ id, name: id }));

export function Select(props: SelectProps) {
  const [attributes, wrap] = useField(props);
  return wrap(
    <select {...attributes} onChange={(event) => props.set(event.currentTarget.value)}>
      {props.options.map((option) => (
        <option key={option.id} value={option.id}>
          {displayName(option)}
          {option.detail && ` (${option.detail})`}
        </option>
      ))}
    </select>,
  );
}

const cardsMax = 8;

/** Radio cards, which explain themselves, or a select when there are many options. */
export function Choice(props: Omit<SelectProps, 'hint'> & { readonly hint?: string | undefined }) {
  const { label, options, value, set, hint = '' } = props;
  const group = useId();
  if (options.length > cardsMax) return <Select {...props} hint={hint} />;
  return (
    <fieldset>
      <legend>{label}</legend>
      <div class="choices">
        {options.map((option) => (
          <label key={option.id} class="choice">
            <input
              type="radio"
              name={group}
              checked={option.id === value}
              onChange={() => set(option.id)}
            />
            <span>
              <bdi>{displayName(option)}</bdi>
              {option.detail && <small>{option.detail}</small>}
            </span>
          </label>
        ))}
      </div>
    </fieldset>
  );
}

export const Checkbox = ({ label, value, set }: Bound<boolean> & { readonly label: string }) => (
  <label class="check">
    <input type="checkbox" checked={value} onChange={(event) => set(event.currentTarget.checked)} />
    {label}
  </label>
);

/** A search field whose text is kept in the address, so that Back, reload and links preserve it. */
export const Filter = ({
  label = w.filter,
  param = 'name',
}: {
  readonly label?: string;
  readonly param?: string;
}) => (
  <div class="filter">
    <Icon name="search" />
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={queryParam(param)}
      onInput={(event) => replace(withQuery({ [param]: event.currentTarget.value || undefined }))}
    />
  </div>
);

export const matchesFilter = (name: string): boolean =>
  plain(name).includes(plain(queryParam('name').trim()));

export const splitList = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean);
/** The earliest value of a date field that must be in the future. */
export const tomorrow = (): string => new Date(Date.now() + 86_400_000).toISOString().slice(0, 10);

export const LanguageSelect = () => (
  <Select
    label={w.language}
    hint={w.hints.language}
    options={optionsOf(languages)}
    value={language}
    set={setLanguage}
  />
);

/** The value of a `datetime-local` field, in the browser's time zone. */
export function localTime(ms: number): string {
  const offsetMs = new Date(ms).getTimezoneOffset() * 60_000;
  return new Date(ms - offsetMs).toISOString().slice(0, 19);
}

/** The default name of a snapshot or backup. Its time is local, like those shown beside it. */
export const datedName = (name: string): string =>
  `${name} ${localTime(Date.now()).replace('T', ' ')}`;
