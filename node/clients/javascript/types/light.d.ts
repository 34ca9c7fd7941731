import { certificate, header, lightBlock, validators } from './formats.js';
export type Value<C> = import('./codec.js').Value<C>;
export type Header = Value<typeof header>;
export type Certificate = Value<typeof certificate>;
export type Validators = Value<typeof validators>;
export type LightBlock = Value<typeof lightBlock>;
export type FetchBlock = (height: number, query?: string) => Promise<LightBlock>;
export type Trusted = {
    hash: string;
    header: Pick<Header, 'chain' | 'height' | 'time' | 'validators' | 'next_validators'>;
    validators: Validators;
    baseHeight?: number;
    continues?: {
        height: number;
        block: string;
    };
};
/** @type {(header: Header) => Promise<string>} */
export declare const headerHash: (header: Header) => Promise<string>;
/** Also accepts a header from before a migration. @type {(header: Header) => void} */
export declare function checkPastProtocol(header: {
    protocol_version: number;
    chain: string;
    height: number;
    round: number;
    parent: string;
    parent_certificate: string;
    time: number;
    proposer: string;
    transaction_ids: string;
    transactions_root: string;
    state_root: string;
    validators: string;
    next_validators: string;
}): void;
/** Nodes also read a genesis with the forms that people type. @type {(value: any, name?: string) => any} */
export declare function inPlainForms(value: any, name?: string | undefined): any;
/** Trusts a genesis: the parsed file. @type {(file: any) => Promise<Trusted>} */
export declare function trustGenesis(file: any): Promise<Trusted>;
/** The block that a text names as `HEIGHT:HASH`, or else null. @type {(text: string) => { height: number, hash: string } | null} */
export declare function checkpointIn(text: string): {
    height: number;
    hash: string;
} | null;
/** Trusts the block with this hash. @type {(trustedHash: string, block: LightBlock) => Promise<Trusted>} */
export declare function trustBlock(trustedHash: string, block: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}): Promise<Trusted>;
/**
 * Verifies a block after a trusted one. Returns null if too few of the trusted validators signed it: then a block between the two must be
 * verified first.
 * @type {(from: Trusted, block: LightBlock) => Promise<Trusted | null>}
 */
export declare function verifyLightBlock(from: Trusted, block: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}): Promise<Trusted | null>;
/**
 * Verifies that more than two thirds of the validators that a header names have signed it.
 * @type {(block: LightBlock) => Promise<Trusted>}
 */
export declare function verifyAlone({ header, certificate, validators }: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}): Promise<Trusted>;
/** Verifies headers in any order. It remembers the newest one, so that later ones need fewer steps. */
export declare class LightClient {
    #private;
    start: Trusted;
    newest: Trusted;
    /** @param {Trusted} start */
    constructor(start: Trusted);
    /** Returns the verified header. @type {(header: Header, certificate: Certificate, fetchBlock: FetchBlock) => Promise<Header>} */
    verify(untrusted: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    }, certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    }, fetchBlock: FetchBlock): Promise<{
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    }>;
    /**
     * Like `verify`, but also accepts the headers of the chains that the genesis continues. Their
     * states are not states of this chain, so this is only for blocks.
     * @type {(header: Header, certificate: Certificate, fetchBlock: FetchBlock) => Promise<Header>}
     */
    verifyWithPast(untrusted: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    }, certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    }, fetchBlock: FetchBlock): Promise<{
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    }>;
}
/**
 * Verifies a block with as few blocks in between as possible.
 * @type {(from: Trusted, block: LightBlock, fetchBlock: FetchBlock) => Promise<Trusted>}
 */
export declare function follow(from: Trusted, block: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}, fetchBlock: FetchBlock): Promise<Trusted>;
/**
 * Verifies a block before a trusted one. Only a parent's hash leads into another chain: the same
 * keys may have signed any number of chains.
 * @type {(from: LightBlock, block: LightBlock, fetchBlock: FetchBlock) => Promise<LightBlock>}
 */
export declare function followBack(from: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}, block: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}, fetchBlock: FetchBlock): Promise<{
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}>;
/** Checks the hash of a block, and its validators. @type {(wanted: string, block: LightBlock) => Promise<LightBlock>} */
export declare function withHash(wanted: string, block: {
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}): Promise<{
    header: {
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}>;
