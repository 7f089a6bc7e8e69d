// Exports of the dashboard's WebAssembly module: `src/lib.rs` and `src/components/form_exports.rs`.
export default function init(): Promise<unknown>;
export function start_page(): void;
export function show_devices(root: HTMLElement, key: string, role: string): void;
export function load_request(request: string): void;
export function current_request(isQuiet: boolean): string | undefined;
export function is_default_code(code: string): boolean;
export function clear_input(): void;
export function check_args(): void;
export function show_code_error(text: string): void;
