/** The language: the user's choice, or else the browser's first supported language. */
const remembered = 'language';

/** Each name is in its own language. */
export const languages = { en: 'English', de: 'Deutsch', ar: 'العربية' } as const;
export type Language = keyof typeof languages;

const isLanguage = (name: string): name is Language => Object.hasOwn(languages, name);

const preferred = [localStorage.getItem(remembered) ?? '', ...navigator.languages];

export const language: Language =
  preferred.map((name) => name.split('-')[0] ?? '').find(isLanguage) ?? 'en';

export const isRightToLeft = language === 'ar';
document.documentElement.lang = language;
document.documentElement.dir = isRightToLeft ? 'rtl' : 'ltr';

export const translated = async <T>(
  english: T,
  others: Readonly<Record<Exclude<Language, 'en'>, () => Promise<{ words: T }>>>,
): Promise<T> =>
  language === 'en'
    ? english
    : others[language]().then(
        ({ words }) => words,
        () => english,
      );

/** Texts are read once, so the page reloads. */
export function setLanguage(chosen: string): void {
  localStorage.setItem(remembered, chosen);
  location.reload();
}
