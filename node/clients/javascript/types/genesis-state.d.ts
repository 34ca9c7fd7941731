/** @type {(file: any, validators: import('./light.js').Validators) => Promise<string>} */
export declare function genesisStateRoot(file: any, validators: {
    address: string;
    public_key: string;
    power: number;
}[]): Promise<string>;
