package coop.sahkar.deploy.packaging;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassFile.ClassHierarchyResolverOption;
import java.lang.classfile.ClassFile.StackMapsOption;
import java.lang.classfile.ClassFileVersion;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeTransform;
import java.lang.constant.ClassDesc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Rewrites the Java 5 classes of a jar as equivalent Java 8 classes. The JVM's AOT cache skips
 * classes older than Java 6, which then go through the slow old verifier on every load.
 */
public final class ClassVersionUpgrader {
    private static final int MIN_AOT_VERSION = ClassFile.JAVA_6_VERSION;
    private static final ClassTransform SET_JAVA_8_VERSION =
            (builder, element) -> {
                if (element instanceof ClassFileVersion) {
                    builder.withVersion(ClassFile.JAVA_8_VERSION, 0);
                } else {
                    builder.with(element);
                }
            };

    /**
     * Rewriting the method bodies generates the stack map frames that newer class versions require.
     */
    private static final ClassTransform UPGRADE =
            SET_JAVA_8_VERSION.andThen(
                    ClassTransform.transformingMethodBodies(CodeTransform.ACCEPT_ALL));

    private final JarFile jar;
    private final ClassFile format;

    private ClassVersionUpgrader(JarFile jar) {
        this.jar = jar;
        this.format =
                ClassFile.of(
                        StackMapsOption.GENERATE_STACK_MAPS,
                        ClassHierarchyResolverOption.of(
                                ClassHierarchyResolver.ofResourceParsing(this::openClass)));
    }

    /**
     * Called by the build.
     *
     * @param arguments the input jar, and the directory for the output jar of the same name
     */
    public static void main(String[] arguments) throws IOException {
        Path input = Path.of(arguments[0]);
        Path folder = Files.createDirectories(Path.of(arguments[1]));
        try (JarFile jar = new JarFile(input.toFile());
                ZipOutputStream out =
                        new ZipOutputStream(
                                Files.newOutputStream(folder.resolve(input.getFileName())))) {
            new ClassVersionUpgrader(jar).write(out);
        }
    }

    private void write(ZipOutputStream out) throws IOException {
        for (JarEntry entry : Collections.list(jar.entries())) {
            byte[] bytes = read(entry);
            ZipEntry copy = new ZipEntry(entry.getName());
            copy.setTime(entry.getTime());
            out.putNextEntry(copy);
            out.write(entry.getName().endsWith(".class") ? upgrade(bytes) : bytes);
            out.closeEntry();
        }
    }

    private byte[] upgrade(byte[] bytes) {
        var type = format.parse(bytes);
        return type.majorVersion() < MIN_AOT_VERSION ? format.transformClass(type, UPGRADE) : bytes;
    }

    private byte[] read(JarEntry entry) throws IOException {
        try (InputStream in = jar.getInputStream(entry)) {
            return in.readAllBytes();
        }
    }

    /** Opens a class file to resolve the class hierarchy, which stack map generation needs. */
    private @Nullable InputStream openClass(ClassDesc type) {
        String descriptor = type.descriptorString();
        String name = descriptor.substring(1, descriptor.length() - 1) + ".class";
        JarEntry entry = jar.getJarEntry(name);
        try {
            return entry == null
                    ? ClassLoader.getSystemResourceAsStream(name)
                    : jar.getInputStream(entry);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
