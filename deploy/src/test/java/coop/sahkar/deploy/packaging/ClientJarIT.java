package coop.sahkar.deploy.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.Release;
import coop.sahkar.deploy.server.demo.Distribution;
import java.io.IOException;
import java.io.StringReader;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.constantpool.MemberRefEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.lang.reflect.AccessFlag;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import javax.xml.xpath.XPathExpressionException;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.xml.sax.InputSource;

/** The jar that applications get shares no name with another jar, and exposes no private copy. */
class ClientJarIT {
    private static final String CLIENT = "coop/sahkar/client/";
    private static final String SHADED = "sahkar/shaded/";

    @AutoClose private final ZipFile jar;

    ClientJarIT() throws IOException {
        Path folder = Distribution.folder();
        String name = "lib/maven/sahkar-client-" + Release.of(folder).version() + ".jar";
        jar = new ZipFile(folder.resolve(name).toFile());
    }

    @Test
    void everyClassResourceAndServiceHasAPrivateName() {
        assertThat(jar.stream().filter(entry -> !entry.isDirectory()).map(ZipEntry::getName))
                .contains("META-INF/services/sahkar.shaded.grpc.LoadBalancerProvider")
                .filteredOn(name -> !name.startsWith(CLIENT) && !name.startsWith(SHADED))
                .allMatch(name ->
                        name.matches(
                                "META-INF/(services/sahkar[.]shaded[.].*|maven/coop[.]sahkar/.*"
                                        + "|MANIFEST[.]MF|.*(LICENSE|NOTICE).*)"));
    }

    @Test
    void applicationsInheritOnlyProto() throws IOException, XPathExpressionException {
        ZipEntry pom = jar.getEntry("META-INF/maven/coop.sahkar/sahkar-client/pom.xml");
        String xml = new String(jar.getInputStream(pom).readAllBytes(), StandardCharsets.UTF_8);
        String inherited =
                "count(/project/dependencies/dependency"
                        + "[not(optional or scope='test' or exclusions//groupId='*')])";
        InputSource source = new InputSource(new StringReader(xml.replace("xmlns=", "n=")));
        assertThat(XPathFactory.newInstance().newXPath().evaluate(inherited, source))
                .isEqualTo("0");
    }

    @Test
    void noPublicMethodNamesARelocatedClass() throws IOException {
        List<String> signatures = new ArrayList<>();
        for (String name : clientClasses()) {
            if (parse(name.replaceFirst("\\$.*", "")).flags().has(AccessFlag.PUBLIC)
                    && parse(name).flags().has(AccessFlag.PUBLIC)) {
                parse(name).methods().stream()
                        .filter(method -> method.flags().has(AccessFlag.PUBLIC))
                        .forEach(method ->
                                signatures.add(
                                        name + "." + method.methodName() + method.methodType()));
            }
        }
        assertThat(signatures).isNotEmpty().noneMatch(signature -> signature.contains(SHADED));
    }

    /** Such a call compiles, and then fails with {@code NoSuchMethodError} in this jar only. */
    @Test
    void noCallPassesARelocatedClassToProto() throws IOException {
        Deque<String> pending = new ArrayDeque<>(clientClasses());
        Set<String> reached = new HashSet<>(pending);
        List<String> calls = new ArrayList<>();
        while (!pending.isEmpty()) {
            for (PoolEntry entry : parse(pending.remove()).constantPool()) {
                if (entry instanceof MemberRefEntry member) {
                    String owner = member.owner().asInternalName();
                    if (owner.startsWith("coop/sahkar/proto/")) {
                        calls.add(owner + "." + member.name() + member.type());
                    } else if (owner.startsWith(SHADED + "proto/") && reached.add(owner)) {
                        pending.add(owner);
                    }
                }
            }
        }
        assertThat(calls).isNotEmpty().noneMatch(call -> call.contains(SHADED));
    }

    private List<String> clientClasses() {
        return jar.stream()
                .map(ZipEntry::getName)
                .filter(name -> name.startsWith(CLIENT) && name.endsWith(".class"))
                .map(name -> name.replace(".class", ""))
                .toList();
    }

    private ClassModel parse(String name) throws IOException {
        ZipEntry entry = jar.getEntry(name + ".class");
        return ClassFile.of().parse(jar.getInputStream(entry).readAllBytes());
    }
}
