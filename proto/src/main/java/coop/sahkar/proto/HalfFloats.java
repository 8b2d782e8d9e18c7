package coop.sahkar.proto;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;

/**
 * Conversions between F32 and F16. Uses the JDK's vectorizable intrinsics on Java 20 and later, and
 * a software fallback on Java 17, which this module also supports.
 */
final class HalfFloats {
    private static final MethodHandle NARROW = find("floatToFloat16", short.class, float.class);
    private static final MethodHandle WIDEN = find("float16ToFloat", float.class, short.class);

    private static final int MANTISSA_BITS = 10;
    private static final int HIDDEN_BIT = 1 << MANTISSA_BITS;
    private static final int EXPONENT_BIAS = 15;
    private static final int INFINITY = 0x7c00;
    private static final int SIGN = 0x8000;

    private HalfFloats() {}

    private static MethodHandle find(String name, Class<?> returnType, Class<?> parameterType) {
        MethodType type = MethodType.methodType(returnType, parameterType);
        try {
            return MethodHandles.lookup().findStatic(Float.class, name, type);
        } catch (ReflectiveOperationException missingInJdk) {
            try {
                return MethodHandles.lookup().findStatic(HalfFloats.class, name, type);
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(name + " is missing", e);
            }
        }
    }

    static void narrow(float[] wide, short[] narrow, int count) {
        try {
            for (int i = 0; i < count; i++) {
                narrow[i] = (short) NARROW.invokeExact(wide[i]);
            }
        } catch (Throwable e) {
            throw new IllegalStateException("unexpected failure in F16 conversion", e);
        }
    }

    static void widen(short[] narrow, float[] wide, int count) {
        try {
            for (int i = 0; i < count; i++) {
                wide[i] = (float) WIDEN.invokeExact(narrow[i]);
            }
        } catch (Throwable e) {
            throw new IllegalStateException("unexpected failure in F16 conversion", e);
        }
    }

    /** Rounds to nearest, ties to even, like the JDK method. */
    static short floatToFloat16(float value) {
        int sign = Float.floatToRawIntBits(value) >>> 16 & SIGN;
        if (Float.isNaN(value)) {
            return (short) (sign | INFINITY | HIDDEN_BIT >> 1);
        }
        double magnitude = Math.abs((double) value);
        int exponent = Math.max(Math.getExponent(magnitude), 1 - EXPONENT_BIAS);
        if (exponent > EXPONENT_BIAS) {
            return (short) (sign | INFINITY);
        }
        // A rounding carry out of the mantissa correctly increments the exponent.
        int mantissa = (int) Math.rint(Math.scalb(magnitude, MANTISSA_BITS - exponent));
        return (short) (sign | ((exponent + EXPONENT_BIAS - 1) << MANTISSA_BITS) + mantissa);
    }

    static float float16ToFloat(short value) {
        int exponent = value >> MANTISSA_BITS & 0x1f;
        int mantissa = value & HIDDEN_BIT - 1;
        float magnitude;
        if (exponent == 0x1f) {
            magnitude = mantissa == 0 ? Float.POSITIVE_INFINITY : Float.NaN;
        } else if (exponent == 0) {
            magnitude = Math.scalb((float) mantissa, 1 - EXPONENT_BIAS - MANTISSA_BITS);
        } else {
            magnitude = Math.scalb(HIDDEN_BIT + mantissa, exponent - EXPONENT_BIAS - MANTISSA_BITS);
        }
        return (value & SIGN) == 0 ? magnitude : -magnitude;
    }
}
