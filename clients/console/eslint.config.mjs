// typescript-eslint needs the API of TypeScript 6, so package.json installs that version as
// `typescript`.  The compiler, tsc, is version 7 from `@typescript/native`.
import typescript from 'typescript-eslint';

export default [
	{ ignores: ['dist', 'eslint.config.mjs'] },
	...typescript.configs.recommendedTypeChecked,
	{ languageOptions: { parserOptions: { projectService: true } } },
];
